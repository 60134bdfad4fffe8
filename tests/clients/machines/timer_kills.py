"""Each timer that is not cancelled takes effect exactly once, through kills with new code, some of which lacks its handler."""

import random
from typing import Any

from harness import Node, wait_for
from kill_rounds import NODE, KillRounds
from ledgers import STALE, Clients

SLOTS = 60  # Many commands find a waiting timer in theirs.
LAST_VERSION = 1  # It has the handler.
FIRST_TICK = {"op": "schedule", "slot": "tick", "name": "tick-0", "seconds": 0}  # It recurs, so every version meets a timer.


def make_command(name: str) -> dict[str, Any]:
    generator = random.Random(name)
    slot = str(generator.randrange(SLOTS))
    if generator.random() < 0.25:
        return {"op": "cancel", "slot": slot}
    return {"op": "schedule", "slot": slot, "name": name, "seconds": generator.choice([0, 0.01, 0.1, 0.5, 1, 2])}


class TimerKillTests(KillRounds):
    def deploy(self, version: int) -> None:
        self.set_constants("alarms", VERSION=version, HAS_HANDLER=int(version % 3 != 2))

    def read_version(self, node: Node) -> int:
        return wait_for(lambda: node.query({"op": "version"}, STALE).json()["result"], f"the program of node {node.number} responds")

    def dump(self, node: Node, prefix: str) -> dict[str, Any]:
        values = wait_for(lambda: [node.query({"op": "dump", "prefix": prefix}).json()["result"]], f"node {node.number} serves a query")[0]
        return {key.removeprefix(prefix): value for key, value in values.items()}

    def end_timers(self, node: Node) -> int:
        """Waits until no timer is left. Returns the number of ticks."""
        cancel = {"op": "cancel", "slot": "tick"}
        tick = wait_for(lambda: node.propose(cancel, headers={"Idempotency-Key": "end"}).json()["result"], "the tick is cancelled")
        wait_for(lambda: not self.dump(node, "timer/"), "all timers have run")
        return int(tick.removeprefix("tick-"))

    def check_slots(self, outcomes: dict[str, dict[str, Any]], runs: dict[str, list[dict[str, Any]]]) -> None:
        """Replays commands and runs in the order of the log. Each must find the timer that the earlier ones have left in its slot."""
        events = [(outcome["index"], make_command(name), outcome["result"]) for name, outcome in outcomes.items() if "result" in outcome]
        events += [(run["index"], {**make_command(name), "op": "ring"}, name) for name, found in runs.items() for run in found]
        waiting: dict[str, str] = {}
        cases = set()
        for index, command, found in sorted(events, key=lambda event: event[0]):
            self.assertEqual(found, waiting.pop(command["slot"], None), f"{command} at index {index}")
            if command["op"] == "schedule":
                waiting[command["slot"]] = command["name"]
            cases.add((command["op"], found is not None))
        self.assertEqual(waiting, {}, "these timers were lost")
        self.assertLessEqual({("schedule", True), ("cancel", True), ("ring", True)}, cases)

    def test_timers_take_effect_once_through_kills_with_new_code(self) -> None:
        cluster = self.make_cluster(3, "--snapshot-entries", "200", program="alarms").start()
        self.get_result(cluster.leader().propose(FIRST_TICK))
        clients = Clients(cluster.nodes, make_command)
        self.addCleanup(clients.stop)
        wait_for(lambda: any(outcome.get("result") and make_command(name)["op"] == "cancel" for name, outcome in clients.outcomes.copy().items()),
                 "a timer was cancelled")
        for version, plan in self.list_rounds():
            self.run_round(cluster, clients, plan, version)
            wait_for(lambda: any("a timer failed" in node.log() for node in cluster.nodes), "a timer has met code without its handler")
        self.run_round(cluster, clients, (NODE, NODE, NODE), LAST_VERSION)  # A leader may postpone a failed timer for a minute.
        clients.finish()
        ticks = self.end_timers(cluster.leader())
        runs, *copies = [self.dump(node, "rung/") for node in cluster.nodes]
        self.assertEqual(copies, [runs, runs])
        self.assertEqual({name: found for name, found in runs.items() if len(found) != 1 or found[0]["early"]}, {})
        self.assertEqual({name for name in runs if name.startswith("tick-")}, {f"tick-{number}" for number in range(ticks)})
        self.check_slots(clients.outcomes, {name: found for name, found in runs.items() if not name.startswith("tick-")})
        cancelled = sum(bool(outcome.get("result")) for outcome in clients.outcomes.values())
        print(f"{len(runs)} timers ran once, and {cancelled} were cancelled or replaced")
