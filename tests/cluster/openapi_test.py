"""The schemas in /openapi.json: that they are complete, and that those for `hashmap` match what a node accepts and returns."""

import json
import unittest
import urllib.parse

import effects_service
from harness import ClusterTest, wait_for
from openapi_check import load_document, resolve
from raftctl import url

TYPES = {"object": dict, "array": list, "string": str, "integer": int, "boolean": bool}
HOUR = 3600000
COMMANDS = [
    ("Put", {"op": "put", "key": "a", "value": None}),
    ("Cas", {"op": "cas", "key": "a", "expected": None, "value": [1]}),
    ("Cas", {"op": "cas", "key": "absent", "expected": 1, "value": 2}),
    ("Set", {"op": "set", "key": "b", "value": "long", "ttl_ms": HOUR, "if": {"absent": True}}),
    ("Set", {"op": "set", "key": "absent", "value": 1, "if": {"equals": 1, "modified": 1}}),
    ("Set", {"op": "set", "key": "b", "value": "text", "untyped": False, "unless_ttl": True, "keep_ttl": False}),
    ("Touch", {"op": "touch", "key": "b", "ttl_ms": 3153600000000}),
    ("Add", {"op": "add", "key": "c/n", "by": -2**60, "ttl_ms": HOUR}),
    ("Delete", {"op": "delete", "key": "a", "quiet": False}),
    ("DeletePrefix", {"op": "delete", "prefix": "z", "all": False, "count": 1}),
]
TRANSACTIONS = [
    ("Txn", {"op": "txn", "then": [command for _, command in COMMANDS]}),
    ("Txn", {"op": "txn", "if": [{"key": "a", "absent": False, "equals": 1, "modified": 1}, {"key": "a", "modified": [1, 2], "unless_ttl": True}],
             "else": []}),
]
QUERIES = [
    ("Get", {"op": "get", "key": "absent"}),
    ("Get", {"op": "get", "key": "b", "meta": True}),
    ("List", {"op": "list", "prefix": "", "after": "a", "limit": 1000, "meta": True}),
    ("List", {"op": "list", "folders": "/", "longest": 1}),
    ("List", {"op": "list", "contains": "", "limit": 1}),
    ("Count", {"op": "count", "prefix": "c/"}),
]
HISTORY_COMMANDS = [
    ("Revert", {"op": "revert", "prefix": "", "all": True, "before": 3, "dry_run": True, "except": ["a"]}),
    ("Purge", {"op": "purge", "key": "a"}),
    ("Purge", {"op": "purge", "prefix": "z", "all": False}),
]
HISTORY_QUERIES = [
    ("History", {"op": "history", "prefix": "", "limit": 1}),
    ("History", {"op": "history", "prefix": "", "after": str(2**40), "limit": 1000}),
    ("History", {"op": "history", "key": "a"}),
    ("Revertible", {"op": "revertible", "key": "a"}),
    ("Revertible", {"op": "revertible", "prefix": "b"}),
]
HISTORY_CASES = [("propose", "Command", *case) for case in HISTORY_COMMANDS] + [("query", "Query", *case) for case in HISTORY_QUERIES]
CASES = [("propose", "Command", *case) for case in COMMANDS + TRANSACTIONS] + [("query", "Query", *case) for case in QUERIES]

# These objects have further members, which a service, the protocol between nodes or the OpenAPI Specification defines.
OPEN_OBJECTS = [
    "/components/schemas/PeerAnswer", "/components/schemas/PeerProblem/allOf/1", "/components/schemas/PeerRequest",
    "/components/schemas/Problem/properties/refusal", "/paths//openapi.json/get/responses/200/content/application/json/schema",
]


def find_objects(part, place=""):
    """Yields the place and the schema of each object in a part of the document."""
    if isinstance(part, dict):
        types = part.get("type")
        if "properties" in part or types == "object" or (isinstance(types, list) and "object" in types):
            yield place, part
    for name, child in part.items() if isinstance(part, dict) else enumerate(part) if isinstance(part, list) else ():
        if name not in ("example", "examples"):
            yield from find_objects(child, f"{place}/{name}")


class DocumentTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.objects = dict(find_objects(load_document()))

    def test_every_object_lists_its_members(self):
        """A generated client drops the others. A map has the schema of its values instead."""
        unlisted = [place for place, schema in self.objects.items()
                    if not schema.get("properties") and not isinstance(schema.get("additionalProperties"), dict)]
        self.assertEqual(unlisted, [])
        self.assertCountEqual([place for place, schema in self.objects.items() if schema.get("additionalProperties") in (True, {})], OPEN_OBJECTS)

    def test_every_member_has_a_description(self):
        members = {f"{place}: {name}": member for place, schema in self.objects.items() for name, member in schema.get("properties", {}).items()}
        self.assertIn("/components/schemas/Status/properties/peers/items: match_index", members)
        self.assertEqual([name for name, member in members.items() if not (member.get("description") or resolve(member).get("description"))], [])


class OpenapiTest(ClusterTest):
    def setUp(self):
        self.node = self.cluster(1).start().nodes[0]
        self.document = self.node.ask("GET", "/openapi.json").json()
        self.schemas = self.document["components"]["schemas"]
        self.seen = set()

    def is_a(self, name, value):
        valid = self.matches(self.schemas[name], value)
        if valid and isinstance(value, dict):
            self.seen.update((name, member) for member in value)
        return valid

    def matches(self, schema, value):
        """Validates as JSON Schema does, but also rejects members that the schema does not describe."""
        checks = {
            "$ref": lambda target: self.is_a(target.rsplit("/", 1)[1], value),
            "type": lambda name: type(value) is TYPES[name],
            "const": lambda constant: value == constant,
            "minimum": lambda bound: value >= bound,
            "maximum": lambda bound: value <= bound,
            "maxItems": lambda bound: len(value) <= bound,
            "required": lambda names: set(names) <= set(value),
            "properties": lambda members: all(name in members and self.matches(members[name], value[name]) for name in value),
            "items": lambda item: all(self.matches(item, element) for element in value),
            "oneOf": lambda choices: sum(self.matches(choice, value) for choice in choices) == 1,
            "anyOf": lambda choices: any(self.matches(choice, value) for choice in choices),
        }
        return all(checks[keyword](argument) for keyword, argument in schema.items() if keyword not in ("description", "format"))

    def check_results_with_a_timer(self):
        node = self.cluster(1, extra=["--machine", effects_service.ARGUMENT]).start().nodes[0]
        node.propose({"put": {"b": 1}, "schedule": {"b": 0}})
        for name, query in QUERIES:
            response = node.ask("GET", "/v1/kv/?q=" + urllib.parse.quote(json.dumps(query)))
            self.assertTrue(self.is_a(f"Hashmap{name}Result", response.json()["result"]), response)

    def check_changes_with_an_author_and_a_prefix(self):
        """The revert and the deletion are too large for this history."""
        token = "admin-0123456789abcdef"
        node = self.cluster(1, tokens=f"admin {token} ops\n", token=token, extra=["--history-bytes", "2KiB"]).start().nodes[0]
        for number in range(20):
            node.propose({"op": "put", "key": f"a/{number}", "value": "v" * 100})
        since = node.query({"op": "history", "prefix": "a/"}).json()["result"]["since"]
        too_large = node.propose({"op": "revert", "prefix": "a/", "before": since, "dry_run": True})
        self.assertTrue(self.is_a("HashmapRevertResult", too_large.json()["result"]))
        node.propose({"op": "delete", "prefix": "a/"})
        self.assertTrue(self.is_a("HashmapHistoryResult", node.query({"op": "history", "prefix": "a/"}).json()["result"]))

    def test_schemas_have_exactly_the_members_of_requests_and_results(self):
        self.node.propose({"op": "txn", "then": [{"op": "put", "key": "d", "value": 1}, {"op": "delete", "key": "d"},
                                                 {"op": "put", "key": "e", "value": 1}, {"op": "touch", "key": "e", "ttl_ms": HOUR},
                                                 {"op": "put", "key": "f", "value": 1}]})  # Each kind of change, for the history.
        since_ms = self.node.query({"op": "history", "key": "f"}).json()["result"]["since_ms"]
        by_time = ("propose", "Command", "Revert", {"op": "revert", "key": "absent", "before_ms": since_ms})
        for method, union, name, body in [*CASES, by_time, *HISTORY_CASES]:
            self.assertTrue(self.is_a(f"Hashmap{union}", body) and self.is_a(f"Hashmap{name}", body), body)
            for _ in range(2):  # The second result of most commands has other members.
                response = getattr(self.node, method)(body)
                self.assertEqual(response.status, 200, response)
                self.assertTrue(self.is_a(f"Hashmap{name}Result", response.json()["result"]), response)
        self.check_results_with_a_timer()
        self.check_changes_with_an_author_and_a_prefix()
        described = {(name, member) for name, schema in self.schemas.items() if name.startswith("Hashmap") for member in schema.get("properties", ())}
        self.assertEqual(described - self.seen, set())

    def test_schemas_and_node_reject_the_same_changes_of_a_member(self):
        for method, union, _, body in CASES:
            for member in sorted(body):
                variants = [{**body, member: value} for value in ("ptu", -1, 1.5, 1001, 2**32 - 1, 2**32, 3153600000001, True, [1])]
                if member not in ("then", "else"):  # A txn needs one of them, which only its description states.
                    variants.append({other: value for other, value in body.items() if other != member})
                for variant in variants:
                    with self.subTest(variant):
                        if body["op"] == "add":  # It rejects the values that other commands have left.
                            self.node.propose({"op": "delete", "prefix": "", "all": True})
                        response = getattr(self.node, method)(variant)
                        self.assertEqual(response.status, 200 if self.is_a(f"Hashmap{union}", variant) else 422, response)

    def test_log_has_the_described_configurations(self):
        """The harness compares the responses with the document."""
        cluster = self.cluster(1).start()
        first = cluster.nodes[0]
        cluster.add_node(2, "--join", url(first)).start()
        wait_for(lambda: len(first.status()["configuration"]["voters"]) == 2, "node 2 votes")
        wait_for(lambda: first.ask("DELETE", "/v1/members/2").status == 200, "node 2 is removed")
        entries = first.ask("GET", "/v1/log?from=1").json()["entries"]
        self.assertEqual({name for entry in entries for name in entry.get("configuration", ())}, set(self.schemas["LogConfiguration"]["properties"]))

    def test_key_as_a_parameter_is_described_like_the_key_in_the_path(self):
        for method, by_path in self.document["paths"]["/v1/kv/{key}"].items():
            by_parameter = self.document["paths"]["/v1/kv/"][method]
            self.assertEqual(by_parameter["parameters"], [{"$ref": "#/components/parameters/key_in_query"}, *by_path["parameters"][1:]])
            for part in ("security", "requestBody", "responses"):
                self.assertEqual(by_parameter.get(part), by_path.get(part))


if __name__ == "__main__":
    unittest.main()
