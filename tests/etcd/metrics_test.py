"""etcd's series in /metrics: their values, and alerts on them that promtool evaluates."""

import json
import os
import re
import subprocess
import unittest

import grpc

import schema
from clusters import call_grpc, call_json
from harness import ROOT, ClusterTest, wait_for

QUOTA = 1 << 20
PUT = {"key": "YQ==", "value": "MQ=="}
RULES = os.path.join(ROOT, "tests", "etcd", "alerts.yml")


def scrape(node):
    """Returns the samples of etcd's families, by their series."""
    text = node.ask("GET", "/metrics").body.decode()
    return {series: float(value) for series, value in re.findall(r"(?m)^((?:etcd|grpc)_\S+) (\S+)$", text)}


def total(samples, family, *labels):
    found = [value for series, value in samples.items() if series.split("{")[0] == family and all(label in series for label in labels)]
    assert found, f"no series {family} with {labels}"
    return sum(found)


def call(node, name, request, transport=call_grpc):
    return transport(node.port, name, [request], {}, 1, lambda: None)


class Metrics(ClusterTest):
    def start(self):
        return self.cluster(extra=["--machine", "etcd", "--max-state-bytes", str(QUOTA)]).start()

    def assert_alerts(self, cluster, before, after, expected):
        """Evaluates the rules on five minutes of `before` and five of `after`. `expected` has the labels of the alerts that fire."""
        series = [{"series": f'{name.split("{")[0]}{{instance="{number}",{name.partition("{")[2] or "}"}',
                   "values": " ".join([str(before[number].get(name, "_"))] * 5 + [str(value)] * 5)}
                  for number, samples in after.items() for name, value in samples.items()]
        with open(RULES, encoding="utf-8") as file:
            alerts = re.findall(r"alert: (\w+)", file.read())
        checks = [{"eval_time": "9m", "alertname": alert, "exp_alerts": [{"exp_labels": labels} for labels in expected.get(alert, [])]}
                  for alert in alerts]
        path = os.path.join(cluster.directory, "rules_test.yml")
        with open(path, "w", encoding="utf-8") as file:
            json.dump({"rule_files": [RULES], "tests": [{"interval": "1m", "input_series": series, "alert_rule_test": checks}]}, file)
        result = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True, timeout=60)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)

    def test_alerts_fire_near_the_quota_and_without_a_majority(self):
        cluster = self.start()
        leader, followers = cluster.leader(), cluster.followers()

        def scrape_all():
            cluster.wait_equal()
            return {node.number: scrape(node) for node in cluster.nodes}

        self.assertNotIn("code", call(leader, "Put", PUT))
        calm = scrape_all()
        self.assert_alerts(cluster, calm, calm, {})

        for key in ("Yg==", "Yw==", "ZA==", "ZQ=="):  # Each value takes 24 % of the quota.
            self.assertNotIn("code", call(leader, "Put", {"key": key, "value": "AAAA" * (QUOTA * 8 // 100)}))
        full = scrape_all()
        near = [{"instance": str(node.number)} for node in cluster.nodes]
        self.assert_alerts(cluster, full, full, {"QuotaNear": near})

        for node in followers:
            node.kill()
        wait_for(lambda: scrape(leader)["etcd_server_has_leader"] == 0, "the leader steps down")
        self.assertEqual(call_grpc(leader.port, "Put", [PUT], {"hasleader": "true"}, 1, lambda: None)["code"], 14)
        lost = {"instance": str(leader.number)}
        self.assert_alerts(cluster, full, {leader.number: scrape(leader)},
                           {"NoLeader": [lost], "QuotaNear": [lost], "MemberUnreachable": [{}], "CallsFail": [{"grpc_method": "Put"}]})

    def test_series_count_calls_streams_and_bytes(self):
        cluster = self.start()
        leader, follower = cluster.leader(), cluster.followers()[0]
        started, handled, watch = "grpc_server_started_total", "grpc_server_handled_total", 'grpc_service="etcdserverpb.Watch"'

        def count_watches():
            samples = scrape(leader)
            return total(samples, started, watch, 'grpc_type="bidi_stream"') - total(samples, handled, watch, 'grpc_type="bidi_stream"')

        self.assertEqual(count_watches(), 0)
        with grpc.insecure_channel(f"127.0.0.1:{leader.port}", [("grpc.enable_http_proxy", 0)]) as channel:
            request = schema.encode("Watch", {"create_request": {"key": "YQ=="}})
            next(responses := channel.stream_stream(schema.METHODS["Watch"].rpc)(iter([request])))
            self.assertEqual(count_watches(), 1)
            responses.cancel()
        wait_for(lambda: count_watches() == 0, "the cancelled watch counts as handled")
        self.assertEqual(total(scrape(leader), handled, watch, 'grpc_code="Canceled"'), 1)

        before = scrape(leader)
        for transport in (call_grpc, call_json):
            call(leader, "Put", {"key": "YQ==", "value": "A" * 40000}, transport)
            call(leader, "Put", {}, transport)
        call(leader, "Range", {"key": "YQ=="})
        cluster.wait_equal()
        after = scrape(leader)
        self.assertEqual(total(after, started, '"Put"', '"unary"'), 4)
        self.assertEqual([total(after, handled, '"Put"', f'"{code}"') for code in ("OK", "InvalidArgument")], [2, 2])
        for family in ("etcd_network_client_grpc_sent_bytes_total", "etcd_network_client_grpc_received_bytes_total"):
            self.assertAlmostEqual(after[family] - before[family], 30000, delta=200)
        self.assertGreater(total(after, "etcd_network_peer_sent_bytes_total", f'To="{follower.number}"'), 80000)
        self.assertGreater(total(scrape(follower), "etcd_network_peer_received_bytes_total", f'From="{leader.number}"'), 80000)
        self.assertGreater(total(after, "etcd_network_peer_received_bytes_total", f'From="{follower.number}"'), 0)
        status = call(leader, "Status", {}, call_json)["messages"][0]
        self.assertEqual([int(status["dbSize"]), int(status["dbSizeQuota"])], [after["etcd_mvcc_db_total_size_in_bytes"], QUOTA])

        with open(os.path.join(ROOT, "docs", "metrics.md"), encoding="utf-8") as file:
            documented = re.findall(r"(?m)^\| `((?:etcd|grpc)_\w+)` \| (\w+) \|", file.read())
        self.assertCountEqual(documented, re.findall(r"(?m)^# TYPE ((?:etcd|grpc)_\w+) (\w+)$", leader.ask("GET", "/metrics").body.decode()))


if __name__ == "__main__":
    unittest.main()
