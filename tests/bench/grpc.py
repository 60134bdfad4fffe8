"""Benchmarks gRPC: sends the same calls alternately to etcd and to raftd with the state machine `etcd`."""

from cells import Cell
from gateway import ROUNDS, Gateway, measure, show
from peers.systems import EtcdGrpc
from servers import Raftd, available

CELLS = [Cell("Put, 1 connection", "--connections", 1),
         Cell("Put, 64 connections", "--connections", 64), Cell("Put, 256 connections", "--connections", 256),
         Cell("Range of one key, 64 connections", "--connections", 64, reads=100),
         Cell("Range of one key, 256 connections", "--connections", 256, reads=100)]


class Grpc(Gateway):
    """raftd, driven through gRPC."""
    flags = ["--grpc"]


def main():
    kinds = [Grpc if kind is Raftd else EtcdGrpc for kind in available()]
    results = {}
    for _ in range(ROUNDS):
        for kind in kinds:
            measure(kind, results, CELLS)
    show(results, kinds, CELLS)


if __name__ == "__main__":
    main()
