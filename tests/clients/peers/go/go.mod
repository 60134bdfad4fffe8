module peer

go 1.19

require raftd v0.0.0

replace raftd => ../../../../api/go
