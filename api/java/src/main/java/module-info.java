/** The client for raftd. It starts at {@link raftd.RaftdClient}. */
module raftd {
    exports raftd;
}
