"""Given the same random requests, the services of both languages have the same outcomes, keys and timers, and report the same reads."""

from random import Random
from typing import Any

from fake_node import Keys
from support import JAVASCRIPT, PYTHON, Language, MachineTest, Pipe

PREFIXES = ("", "a/", "\ud7ff", "\uffff", "😀", "\U0010ffff", "x" * 100)
READS = ("get", "has", "size", "list")
WRITES = ("set", "delete", "expire", "schedule")
FUTURE_SECONDS = 4_000_000_000
ROUNDS = 300


def draw_key(random: Random, count: int = 10) -> str:
    return random.choice(PREFIXES) + str(random.randrange(count) or "")


def draw_step(random: Random, names: tuple[str, ...]) -> list[Any]:
    name = random.choice(names)
    match name:
        case "has":
            return [name, "", [draw_key(random, 2000) for _ in range(random.choice((1, 1, 1, 400)))]]
        case "list":
            start = random.choice(("", draw_key(random)))
            return [name, random.choice(PREFIXES), {"start": start, "reverse": random.random() < 0.5, "limit": random.randint(1, 40)}]
        case "expire":
            return [name, draw_key(random), random.choice((None, 5))]
        case "schedule":
            return [name, draw_key(random), {"steps": draw_steps(random, 3), "seconds": FUTURE_SECONDS + random.randrange(3)}]
    return [name, draw_key(random), random.randrange(3)]


def draw_steps(random: Random, limit: int) -> list[Any]:
    ending = random.choice(((),) * 8 + (("refuse",), ("fail",)))
    return [draw_step(random, READS + WRITES) for _ in range(random.randrange(limit))] + [[name, "key", None] for name in ending]


def summarize(outcome: dict[str, Any]) -> Any:
    """Returns the part of an outcome that is the same in each language. An error begins with its type and line."""
    if "result" in outcome:
        return outcome["result"]
    return outcome if "refusal" in outcome else outcome["refused"].partition(": ")[2]


class Driver:
    """Plays the node for one program."""

    def __init__(self, pipe: Pipe) -> None:
        self.keys = Keys()
        self._pipe = pipe

    def propose(self, commands: list[Any]) -> list[Any]:
        outcomes: list[Any] = []
        while rest := commands[len(outcomes):]:
            outcomes += self._send("prepare", index=1, cached=True, commands=rest)[0]
        return outcomes

    def run_timers(self) -> list[Any]:
        """Runs each of the present timers once, unless an earlier one has cancelled it."""
        outcomes = []
        keys = sorted(self.keys.timers)
        while keys := [key for key in keys if key in self.keys.timers]:
            timers = [{"key": key, "at_ms": self.keys.timers[key]} for key in keys]
            done, _ = self._send("prepare", index=1, cached=True, commands=[self.keys.values[key] for key in keys], timers=timers)
            outcomes += done
            keys = keys[len(done):]
        return outcomes

    def watch(self, query: Any) -> tuple[list[Any], Any]:
        return self._send("query", cached=False, watched=True, query=query)

    def _send(self, do: str, **members: Any) -> tuple[list[Any], Any]:
        """Applies the outcomes of a request. Returns their summaries, and the reported reads."""
        outcomes: list[Any] = []
        response = self._pipe.call(do, **members)
        while True:
            for outcome in response.get("outcomes", ()):
                if "timers" in members and ("result" in outcome or "refusal" in outcome):
                    self.keys.apply({"delete": [members["timers"][len(outcomes)]["key"]]})
                self.keys.apply(outcome | {"delete": [key for key in outcome.get("delete", ()) if key in self.keys.values]})
                outcomes.append(summarize(outcome))
            if "get" in response:
                page = {"values": [self.keys.get_text(key) for key in response["get"]]}
            elif "scan" in response:
                page = (self.keys.scan_down if "before" in response["scan"] else self.keys.scan)(**response["scan"])
            else:
                return outcomes, response.get("reads")
            response = self._pipe.call("continue", count=len(self.keys.values), **page)


class ParityTest(MachineTest):
    language = PYTHON

    def start_driver(self, language: Language) -> Driver:
        self.language = language
        self.folder = self.copy_programs()
        pipe = Pipe(self.get_command("steps"), self.folder / "log", {})
        self.addCleanup(pipe.close)
        hello = pipe.call("hello", version=1)
        self.assertEqual((hello["parallel"], hello["timers"]), (True, True))
        self.assertEqual([command["op"] for command in hello["operations"]["commands"]], ["run"])
        return Driver(pipe)

    def test_random_requests(self) -> None:
        python, javascript = map(self.start_driver, (PYTHON, JAVASCRIPT))
        random = Random(1)
        for number in range(ROUNDS):
            commands = [{"op": "run", "steps": draw_steps(random, 8)} for _ in range(3)]
            self.assertEqual(python.propose(commands), javascript.propose(commands), f"round {number}")
            if random.random() < 0.3:
                self.assertEqual(python.run_timers(), javascript.run_timers(), f"round {number}")
            for member in ("values", "delays", "timers"):
                self.assertEqual(getattr(python.keys, member), getattr(javascript.keys, member), f"round {number}")
            query = {"op": "run", "steps": [draw_step(random, READS) for _ in range(random.randrange(4))]}
            self.assertEqual(python.watch(query), javascript.watch(query), f"round {number}")
