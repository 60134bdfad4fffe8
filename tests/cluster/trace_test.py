"""Tests the trace that each node records for one write."""

import json
import unittest

from harness import ClusterTest, wait_for

FOLLOWER = ["received", "writing", "stored", "committed", "applied"]
LEADER = ["asked", "appended", "sent", "writing", "stored", "confirmed", "committed", "applied", "answered"]


class TraceTest(ClusterTest):
    def propose(self, node, query="?trace=true"):
        response = node.propose({"op": "put", "key": "a", "value": 1}, query)
        self.assertEqual(response.status, 200, response)
        return response.json()["index"]

    def get_traces(self, node, index):
        """Returns {node ID: trace} for the entry. Each trace's steps are regrouped as {step name: [time in microseconds, ...]}."""
        response = node.ask("GET", f"/v1/trace/{index}")
        self.assertEqual(response.status, 200, response)
        body = response.json()
        self.assertEqual(body["index"], index)
        for trace in body["nodes"]:
            steps = trace.get("steps", [])
            self.assertEqual(steps, sorted(steps, key=lambda step: step["at_us"]))
            trace["steps"] = {name: [step["at_us"] for step in steps if step["step"] == name] for name in {step["step"] for step in steps}}
        return {trace["id"]: trace for trace in body["nodes"]}

    def wait_for_steps(self, node, index, expected):
        """Waits until the traces contain the steps in `expected`, {node ID: step names}. Returns the traces."""
        return wait_for(lambda: (lambda traces: traces if all(set(names) <= traces[number]["steps"].keys() for number, names in expected.items())
                                 else None)(self.get_traces(node, index)), f"steps of {index}")

    def test_all_nodes_trace_only_the_requested_write_wherever_it_is_proposed(self):
        cluster = self.cluster().start()
        leader = cluster.leader()
        for node in cluster.nodes:
            index = self.propose(node)
            proxy_steps = ["asked", "passed_on", "told", "answered"] if node is not leader else []
            traces = self.wait_for_steps(node, index, {each.number: LEADER if each is leader else FOLLOWER + (proxy_steps if each is node else [])
                                                       for each in cluster.nodes})
            terms = {each["term"] for each in traces.values()}
            self.assertEqual(terms, {leader.status()["term"]})
            steps = traces[leader.number]["steps"]
            self.assertEqual(len(steps["sent"]), 2)
            self.assertLessEqual(sorted(steps["stored"] + steps["confirmed"])[1], steps["committed"][0], "a majority has it")
        index = self.propose(leader, "")
        self.assertEqual({traces["state"] for traces in self.get_traces(leader, index).values()}, {"untraced"})
        self.assertEqual(leader.propose({"op": "count"}, "?trace=true").json()["code"], "invalid_command")

    def test_unreachable_node_is_reported_and_not_waited_for(self):
        cluster = self.cluster().start()
        leader = cluster.leader()
        dead, other = cluster.followers()
        dead.kill()
        index = self.propose(other)
        traces = self.wait_for_steps(other, index, {leader.number: ["confirmed", "answered"], other.number: FOLLOWER + ["answered"]})
        self.assertEqual((traces[dead.number]["state"], traces[dead.number]["steps"]), ("silent", {}))
        self.assertEqual(len(traces[leader.number]["steps"]["confirmed"]), 1)
        # The leader's trace dies with it. The next leader continues its own trace as it replicates to the node that missed the entry.
        leader.kill()
        dead.start()
        traces = self.wait_for_steps(other, index, {other.number: ["answered", "sent", "confirmed"], dead.number: FOLLOWER})
        self.assertEqual(traces[leader.number]["state"], "silent")

    def test_concurrent_traces_stay_separate(self):
        cluster = self.cluster().start()
        other = cluster.followers()[0]
        lines = "".join(json.dumps({"op": "put", "key": str(i), "value": i}) + "\n" for i in range(200))
        other.ask("POST", "/v1/propose", lines, {"Content-Type": "application/x-ndjson"})
        responses = [node.propose({"op": "put", "key": "a", "value": 1}, "?trace=true").json() for node in cluster.nodes for _ in range(2)]
        for response in responses:
            self.wait_for_steps(other, response["index"], {node.number: ["stored", "applied"] for node in cluster.nodes})


if __name__ == "__main__":
    unittest.main()
