"""The trace of one write, as every node records it."""

import json
import unittest

from harness import ClusterTest, wait_for

FOLLOWER = ["received", "writing", "stored", "committed", "applied"]
LEADER = ["asked", "appended", "sent", "writing", "stored", "confirmed", "committed", "applied", "answered"]


class TraceTest(ClusterTest):
    def propose(self, node, query="?trace=true"):
        answer = node.propose({"op": "put", "key": "a", "value": 1}, query)
        self.assertEqual(answer.status, 200, answer)
        return answer.json()["index"]

    def look(self, node, index):
        """Returns {id: its trace}; steps as {name: [when, ...]}."""
        answer = node.ask("GET", f"/v1/trace/{index}")
        self.assertEqual(answer.status, 200, answer)
        found = answer.json()
        self.assertEqual(found["index"], index)
        for told in found["nodes"]:
            steps = told.get("steps", [])
            self.assertEqual(steps, sorted(steps, key=lambda step: step["at_us"]))
            told["steps"] = {name: [step["at_us"] for step in steps if step["step"] == name] for name in {step["step"] for step in steps}}
        return {told["id"]: told for told in found["nodes"]}

    def await_steps(self, node, index, wanted):
        """wanted: {id: names of steps}"""
        return wait_for(lambda: (lambda told: told if all(set(names) <= told[number]["steps"].keys() for number, names in wanted.items())
                                 else None)(self.look(node, index)), f"steps of {index}")

    def test_all_nodes_trace_only_the_requested_write_wherever_it_is_proposed(self):
        cluster = self.cluster().start()
        leader = cluster.leader()
        for node in cluster.nodes:
            index = self.propose(node)
            asked = ["asked", "passed_on", "told", "answered"] if node is not leader else []
            told = self.await_steps(node, index, {one.number: LEADER if one is leader else FOLLOWER + (asked if one is node else [])
                                                  for one in cluster.nodes})
            terms = {one["term"] for one in told.values()}
            self.assertEqual(terms, {leader.status()["term"]})
            steps = told[leader.number]["steps"]
            self.assertEqual(len(steps["sent"]), 2)
            self.assertLessEqual(sorted(steps["stored"] + steps["confirmed"])[1], steps["committed"][0], "a majority has it")
        index = self.propose(leader, "")
        self.assertEqual({told["state"] for told in self.look(leader, index).values()}, {"untraced"})
        self.assertEqual(leader.propose({"op": "count"}, "?trace=true").json()["code"], "invalid_command")

    def test_a_silent_node_is_reported_and_not_waited_for(self):
        cluster = self.cluster().start()
        leader = cluster.leader()
        dead, other = cluster.followers()
        dead.kill()
        index = self.propose(other)
        told = self.await_steps(other, index, {leader.number: ["confirmed", "answered"], other.number: FOLLOWER + ["answered"]})
        self.assertEqual((told[dead.number]["state"], told[dead.number]["steps"]), ("silent", {}))
        self.assertEqual(len(told[leader.number]["steps"]["confirmed"]), 1)
        # The leader's trace is lost with it. The next one goes on, with the one that missed the entry.
        leader.kill()
        dead.start()
        told = self.await_steps(other, index, {other.number: ["answered", "sent", "confirmed"], dead.number: FOLLOWER})
        self.assertEqual(told[leader.number]["state"], "silent")

    def test_concurrent_traces_stay_separate(self):
        cluster = self.cluster().start()
        other = cluster.followers()[0]
        lines = "".join(json.dumps({"op": "put", "key": str(i), "value": i}) + "\n" for i in range(200))
        other.ask("POST", "/v1/propose", lines, {"Content-Type": "application/x-ndjson"})
        answers = [node.propose({"op": "put", "key": "a", "value": 1}, "?trace=true").json() for node in cluster.nodes for _ in range(2)]
        for answer in answers:
            self.await_steps(other, answer["index"], {node.number: ["stored", "applied"] for node in cluster.nodes})


if __name__ == "__main__":
    unittest.main()
