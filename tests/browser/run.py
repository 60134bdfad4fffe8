#!/usr/bin/env python3
"""Checks the page in headless Chromium. Needs the packages `chromium` and `chromium-driver`, and curl.

    tests/browser/run.py                                  # every designed state, against canned pictures
    tests/browser/run.py --raftd build/raftd              # real nodes, which it starts
    tests/browser/run.py --url http://127.0.0.1:8001      # a running cluster
    tests/browser/run.py --url http://127.0.0.1:8001 --nodes http://127.0.0.1:8002,http://127.0.0.1:8003
    tests/browser/run.py --pictures DIRECTORY             # also keep what the page looked like
"""

import argparse
import contextlib
import pathlib
import signal
import sys
import unittest

sys.dont_write_bytecode = True

import access  # noqa: E402
import accessible  # noqa: E402
import advice  # noqa: E402
import auction  # noqa: E402
import bundle  # noqa: E402
import caching  # noqa: E402
import changes  # noqa: E402
import clicks  # noqa: E402
import console  # noqa: E402
import data  # noqa: E402
import data_parts  # noqa: E402
import drawing  # noqa: E402
import editing  # noqa: E402
import endurance  # noqa: E402
import etcd_members  # noqa: E402
import failing  # noqa: E402
import failover  # noqa: E402
import faults  # noqa: E402
import folders  # noqa: E402
import foreign  # noqa: E402
import helm  # noqa: E402
import history  # noqa: E402
import live  # noqa: E402
import login  # noqa: E402
import members  # noqa: E402
import membership  # noqa: E402
import motion  # noqa: E402
import operations  # noqa: E402
import outages  # noqa: E402
import past  # noqa: E402
import places  # noqa: E402
import programs  # noqa: E402
import recovery  # noqa: E402
import ring  # noqa: E402
import rows  # noqa: E402
import screenshots  # noqa: E402
import services  # noqa: E402
import states  # noqa: E402
import tokens  # noqa: E402
import verdicts  # noqa: E402
from cluster import Cluster  # noqa: E402
from webdriver import Browser  # noqa: E402

STATES = [states.DesignedStates, states.PureParts, accessible.AccessibleStates, places.Places, history.HistoryOfNodes, ring.Ring,
          endurance.HourOfUpdates, data_parts.DataParts]
STATES += [etcd_members.Names, console.Console, members.Nodes, rows.Rows, clicks.Clicks, recovery.LostFiles]
STATES += [advice.Findings, advice.UnderCompose, verdicts.Verdicts, verdicts.Advice, verdicts.CurrentValues]
CLUSTERS = [drawing.Drawing, faults.FaultyCluster, past.PastOfCluster, outages.OutagesOfCluster, failover.FailoverOfCluster,
            motion.SlowMotionOfCluster,
            console.ConsoleOfMachines, etcd_members.EtcdMembers,
            access.TokenCluster, foreign.ForeignPages, caching.Caching]
CLUSTERS += [*data.CASES, *changes.CASES, failing.FailingClients, login.Login, operations.Operations, programs.Programs, tokens.Tokens]
CLUSTERS += [bundle.WithBundle, bundle.MissedBundle, helm.UnderHelm, services.Services, services.Timers, auction.Auction]
CLUSTERS += [*editing.CASES, *folders.CASES, screenshots.Screenshots]
CLUSTERS += [membership.AddNode, membership.NodeMenus, membership.UnderCompose]


def make_suite(browser, url, nodes, pictures):
    suite = unittest.TestSuite()
    for case in [live.LivePage] + (CLUSTERS if url else STATES):
        case.browser, case.url, case.nodes, case.pictures = browser, url, nodes, pictures
        suite.addTests(unittest.defaultTestLoader.loadTestsFromTestCase(case))
    return suite


def named(suite, part):
    """Those of a suite whose name has `part` in it."""
    return unittest.TestSuite(test for test in suite if part in test.id())


def main():
    parser = argparse.ArgumentParser(description="Check the page in headless Chromium.")
    parser.add_argument("--url", help="any node of a running cluster; default: canned pictures")
    parser.add_argument("--nodes", default="", help="further nodes, separated by commas, whose pages must tell the same")
    parser.add_argument("--pictures", type=pathlib.Path, help="a directory for screenshots")
    parser.add_argument("--only", default="", help="a part of the names of the tests to run")
    parser.add_argument("--raftd", help="the program, for tests that start nodes; without --url also for a cluster of three")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # The cluster and the browser end with this program.
    if options.pictures:
        options.pictures.mkdir(parents=True, exist_ok=True)
    for case in (live.LivePage, *CLUSTERS):
        case.raftd = options.raftd
    url = options.url and options.url.rstrip("/")
    nodes = [node.rstrip("/") for node in options.nodes.split(",") if node]
    with contextlib.ExitStack() as stack:
        if options.raftd and not url:
            cluster = stack.enter_context(Cluster(options.raftd, 3))
            url, nodes = cluster.url(1), [cluster.url(node_id) for node_id in cluster.ports]
        suite = named(make_suite(stack.enter_context(Browser()), url, nodes, options.pictures), options.only)
        if suite.countTestCases() == 0:
            parser.error(f"--only matches no test that runs {'with' if url else 'without'} --raftd or --url")
        done = unittest.TextTestRunner(verbosity=2).run(suite)
    return 0 if done.wasSuccessful() else 1


if __name__ == "__main__":
    sys.exit(main())
