"""Subclasses of `Refused` in JavaScript. The library is no part of a Machine's version, so a handler must see what it saw with a release."""

from harness import Node
from support import JAVASCRIPT, MachineTest

# The code, the data and the own keys of each class, as with 0.6.0.
OWN_MEMBERS = {
    "CodeGetter": ["own", None, ["name"]],
    "DataGetter": [None, "own", ["name"]],
    "PrivateSetter": ["own", None, ["name"]],
    "Fields": ["own", "own", ["name", "code", "data"]],
}
# The same as with 0.7.0, which began to assign the options.
ASSIGNED_MEMBERS = {
    "Refused": ["option", "option", ["name", "code", "data"]],
    "Assignments": ["own", "own", ["name", "code", "data"]],
    "Default": ["option", "option", ["name", "code", "data"]],
    "PublicSetter": ["OPTION", "option", ["name", "upperCode", "data"]],
}
MEMBERS = OWN_MEMBERS | ASSIGNED_MEMBERS


class JavaScriptTest(MachineTest):
    language = JAVASCRIPT

    def start_program(self, kind: str) -> Node:
        cluster = self.make_cluster(1, program="refusals")
        cluster.nodes[0].environment.update(CLASS=kind)
        return cluster.start().nodes[0]

    def test_a_machine_sees_the_released_members(self) -> None:
        node = self.start_program("Machine")
        for name, members in MEMBERS.items():
            with self.subTest(name):
                self.assertEqual(self.get_result(node.propose({"op": "inspect", "name": name})), members)
                self.assertEqual(self.get_refusal(node.propose({"op": "throw", "name": name})), "no")

    def test_a_service_passes_on_the_members_or_else_the_options(self) -> None:
        node = self.start_program("Service")
        for name, (code, data, _) in MEMBERS.items():
            with self.subTest(name):
                problem = node.propose({"op": "throw", "name": name}).json()
                self.assertEqual(problem.get("refusal"), {"code": code or "option", "data": data or "option"})
