module raftd

go 1.19
