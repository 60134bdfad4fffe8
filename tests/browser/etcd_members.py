"""Tests of nodes that run with etcd's options: the members' names, and the Console with text instead of base64."""

import base64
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
REJECTED = {
    **dict.fromkeys(("put color", "put color dark red", "del a z", "del a\ndel b", "put --prefix a b", "watch a"), "put KEY VALUE"),
    "put color 'red": "Cannot read 'red", 'put color "$RED"': "single quotes", "del --prefix $APP": "Cannot read $APP",
    'put color {"a":1}': "Cannot read {", r"put a 'it'\''s'": "Cannot read 'it'", "del a --prefi": "Cannot read --prefi",
    '{"put":{"key":"a"': "Invalid JSON in line 1", '{"put":{"key":"a","value":5}}': '"value": expected text',
}


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


class EtcdCluster(Cluster):
    """Three members with the names of NAMES. Their keys in `ports` are not their IDs."""

    def __init__(self, raftd: str) -> None:
        super().__init__(raftd, len(NAMES))
        ports = free_ports(2 * len(NAMES))
        self.ports = dict(zip(NAMES, ports))
        self.peer_ports = dict(zip(NAMES, ports[len(NAMES):]))

    def start(self, place: int) -> None:
        self.start_member(place, NAMES, self.peer_ports)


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

    def run_line(self, line: str) -> dict:
        """Types a line, which also chooses between command and query, and sends it."""
        return self.send("propose", line)

    def read_result(self, line: str) -> dict:
        shown = self.run_line(line)
        self.assertRegex(shown["outcome"], "^200 OK · .* from node Alpha", shown)
        return json.loads(shown["answer"])["result"]

    def read_pairs(self, line: str) -> list:
        return [(pair["key"], pair.get("value")) for pair in self.read_result(line).get("kvs", [])]

    def test_console_takes_text_and_the_page_has_names(self) -> None:
        with EtcdCluster(self.raftd) as cluster:
            names = lambda: cluster.ask(1, "/v1/cluster").get("names", {})  # noqa: E731
            wait_for(lambda: len(names()) == len(NAMES), PATIENCE, "all names")
            self.open_page(cluster.url(1), width=390, height=844, place="#/console")
            self.wait_for_words("#seen-from", "node Alpha")
            self.assertLess(self.browser.run("return document.getElementById('console-send').getBoundingClientRect().bottom"), 844)
            self.check_commands(cluster)
            self.check_bytes(cluster)
            self.check_errors()
            self.check_names(cluster, {name: int(one) for one, name in names().items()})

    def check_commands(self, cluster: Cluster) -> None:
        for line in ("put city Zürich", 'etcdctl put app/a "it\'s b"', "put 'app/b c' '{\"key\": \"$x\"}'", "put app0 -1"):
            self.read_result(line)
        self.assertEqual("Zürich", subprocess.check_output(["curl", "-s", f"{cluster.url(1)}/v1/kv/city"], text=True))
        for line in ("get city", '{"range":{"key":"city"}}'):
            self.assertEqual([("city", "Zürich")], self.read_pairs(line))
        both = [("app/a", "it's b"), ("app/b c", '{"key": "$x"}')]
        self.assertEqual(both, self.read_pairs("get --prefix app/"))
        self.assertEqual([*both, ("app0", "-1"), ("city", "Zürich")], self.read_pairs('get "" --prefix'))
        printed = json.loads(subprocess.check_output(["sh", "-c", self.browser.text("#console .curl code")], stderr=subprocess.DEVNULL))
        self.assertEqual(encode(b"app/a"), printed["result"]["kvs"][0]["key"])
        lease = 2**62 + 1
        self.assertEqual(str(lease), self.read_result(f'{{"grant":{{"TTL":600,"ID":{lease}}}}}')["ID"])
        self.read_result(f'{{"put":{{"key":"held","value":"x","lease":{lease}}}}}')
        self.assertEqual(str(lease), self.read_result("get held")["kvs"][0]["lease"])
        self.assertEqual("2", self.read_result("del app/ --prefix")["deleted"])
        self.assertEqual("No key matches.", self.run_line("get app/a")["problem"])

    def check_bytes(self, cluster: Cluster) -> None:
        for data, shown in ((b"\xff\0", {"base64": "/wA="}), (b"k8s\0", {"base64": "azhzAA=="}), ("\ufeffa\u202e\r\n".encode(), "\ufeffa\u202e\r\n")):
            self.read_result(json.dumps({"put": {"key": "bytes", "value": shown}}))
            stored = cluster.ask(1, "/v3/kv/range", json.dumps({"key": encode(b"bytes")}).encode())
            self.assertEqual(encode(data), stored["kvs"][0]["value"])
            self.assertEqual([("bytes", shown)], self.read_pairs("get bytes"))
        self.assertNotIn("\u202e", self.browser.text("#console pre"))

    def check_errors(self) -> None:
        for line, cause in REJECTED.items():
            shown = self.run_line(line)
            self.assertEqual(("not sent", ""), (shown["outcome"], self.browser.text("#console .curl code")), line)
            self.assertIn(cause, shown["problem"], line)
        self.assertIn("lease not found", self.run_line('{"put":{"key":"a","lease":5}}')["problem"])
        self.browser.click("#query")
        self.browser.click("#console-send")
        self.wait_for_words("#console .problem", 'choose "Propose"')

    def check_names(self, cluster: Cluster, ids: dict) -> None:
        long_name = NAMES[3]
        cluster.ask(1, "/v1/leader/transfer", json.dumps({"to": ids[long_name]}).encode())
        self.open_page(cluster.url(3), width=390, height=844, place="#/timeline")
        self.wait_for_words("#seen-from", "node ip-10-0…")
        self.assert_no_sideways_scroll()
        self.open_page(cluster.url(1), width=390, height=844)
        self.browser.click("#motion-start")
        self.wait_for_words("#motion-words", "from request to response")
        cluster.kill(3)
        self.wait_for_words("#failover-more", f"Node {long_name} became unreachable")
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
