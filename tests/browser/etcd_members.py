"""Tests of nodes that run with etcd's options: the members' names."""

import json
import subprocess

from cluster import Cluster
from page_case import PageCase
from webdriver import PATIENCE, free_ports, wait_for

NAMES = {1: "Alpha", 2: "beta", 3: "ip-10-0-113-27.eu-central-1.compute.internal"}
# Returns the labels of a drawing's lanes that reach into the drawing itself.
OVERLAPPING_LABELS = """
const svg = document.querySelector(`${arguments[0]} svg`);
const left = Math.min(...[...svg.querySelectorAll(".spell, .rule")].map((one) => one.getBBox().x));
return [...svg.querySelectorAll(".who")].filter((one) => one.getBBox().width > left).map((one) => one.textContent);
"""
# Passes each [ids, names] to learnNames, then returns the text with names, and the short name of each ID.
LEARN_NAMES = """
const [updates, text, ids, done] = arguments;
import("./names.js").then(({ learnNames, shortName, withNames }) => {
    for (const [members, names] of updates) learnNames(members.map((id) => ({ id, url: `http://host${id % 10}` })), names);
    done([withNames(withNames(text)), ...ids.map((id) => shortName(id, 9))]);
});
"""


class EtcdCluster(Cluster):
    """Three members with the names of NAMES. Their keys in `ports` are not their IDs."""

    def __init__(self, raftd: str) -> None:
        super().__init__(raftd, len(NAMES))
        ports = free_ports(2 * len(NAMES))
        self.ports = dict(zip(NAMES, ports))
        self.peers = {place: f"http://127.0.0.1:{port}" for place, port in zip(NAMES, ports[len(NAMES):])}

    def start(self, place: int) -> None:
        command = [self.raftd, "etcd", "--name", NAMES[place], "--data-dir", str(self.folder / f"node{place}"), "--election-timeout", "3000",
                   "--listen-client-urls", self.url(place), "--advertise-client-urls", self.url(place),
                   "--listen-peer-urls", self.peers[place], "--initial-advertise-peer-urls", self.peers[place],
                   "--initial-cluster", ",".join(f"{NAMES[one]}={url}" for one, url in self.peers.items())]
        with open(self.folder / f"node{place}.log", "ab") as log:
            self.nodes[place] = subprocess.Popen(command, stdout=log, stderr=log)


class Names(PageCase):
    def learn(self, updates: list, text: str, *ids: int) -> list:
        self.browser.go(f"{self.url}/format.js")
        return self.browser.run_async(LEARN_NAMES, updates, text, ids)

    def test_names_that_are_reused_long_withdrawn_or_contain_an_id(self) -> None:
        old, new, other = 100000001, 100000002, 100000003
        replaced = [[[old], {old: "gamma"}], [[new], {new: "gamma"}]]
        self.assertEqual(["gamma (…001), gamma"], self.learn(replaced, f"{old}, {new}"))
        self.assertEqual(["…001 (host1)"], self.learn([[[old], {old: "gamma"}], [[old], {}]], str(old)))
        self.assertEqual([f"n-{new} and b"], self.learn([[[old, new], {old: f"n-{new}", new: "b"}]], f"{old} and {new}"))
        self.assertEqual(["node a has 1 entry"], self.learn([[[1], {1: "a"}]], "node 1 has 1 entry"))
        for pattern, short in (("production-etcd-%d", "prod…cd-1"), ("etcd-%d.example.com", "etcd-1.e…"), ("production-%d.example.com", "…001")):
            names = {one: pattern % (one % 10) for one in (old, new, other)}
            self.assertEqual(["", short], self.learn([[list(names), names]], "", old))


class EtcdMembers(PageCase):
    def setUp(self) -> None:
        if self.raftd is None:
            self.skipTest("needs --raftd to start nodes of its own")

    def test_the_page_has_names(self) -> None:
        with EtcdCluster(self.raftd) as cluster:
            names = lambda: cluster.ask(1, "/v1/cluster").get("names", {})  # noqa: E731
            wait_for(lambda: len(names()) == len(NAMES), PATIENCE, "all names")
            self.open_page(cluster.url(1), width=390, height=844, place="#/console")
            self.wait_for_words("#seen-from", "node Alpha")
            self.assertLess(self.browser.run("return document.getElementById('console-send').getBoundingClientRect().bottom"), 844)
            self.check_names(cluster, {name: int(one) for one, name in names().items()})

    def check_names(self, cluster: Cluster, ids: dict) -> None:
        long_name = NAMES[3]
        cluster.ask(1, "/v1/leader/transfer", json.dumps({"to": ids[long_name]}).encode())
        self.open_page(cluster.url(3), width=390, height=844, place="#/history")
        self.wait_for_words("#seen-from", "node ip-10-0…")
        self.assert_no_sideways_scroll()
        self.open_page(cluster.url(1), width=390, height=844)
        self.browser.click("#motion-start")
        self.wait_for_words("#motion-words", "from request to response")
        cluster.kill(3)
        self.wait_for_words("#failover-more", f"Node {long_name} fell silent")
        cluster.ask(1, f"/v1/members/{ids[long_name]}", method="DELETE")
        self.wait_for_words("#time-list", f"node {long_name} was removed")
        for width in (390, 1280):
            self.change_view(width, 844, False)
            self.keep_picture(f"names-{width}")
            self.assert_no_sideways_scroll()
            for part in ("#time", "#failover", "#motion"):
                self.assertIn("node Alpha", self.browser.text(f"{part} svg"))
                self.assertEqual([], self.browser.run(OVERLAPPING_LABELS, part))
        for part in ("#time", "#time-list", "#failover", "#motion"):
            self.assertNotRegex(self.browser.text(part), r"\d{9}|…\d{3}\b")
        cluster.kill(1)
        self.wait_for_words("#other-links", f"node beta, {cluster.url(2)}")
        self.assertIn("Node Alpha", self.browser.run("return document.title"))
