"""Creating, listing, using and revoking tokens, beside the same operations on keys. The clients have no calls for tokens."""

import json
from collections.abc import Iterator
from functools import partial

import issued_tokens
from key_node import KeyNode, start_node
from wide_rows import Row, alternate, timed

FEW, MANY = 10, 9000  # A cluster issues at most 10,000.
REQUEST = json.dumps({"name": "app", "role": "write:app/"})


def compare_writes(node: KeyNode, title: str, rounds: int) -> Iterator[Row]:
    def issue_by_http() -> None:
        node.request("DELETE", f"/v1/tokens/{json.loads(node.request('POST', '/v1/tokens', REQUEST))['id']}")

    def put_by_http() -> None:
        node.request("PUT", "/v1/kv/token", REQUEST)
        node.request("DELETE", "/v1/kv/token")

    def issue_by_raftctl() -> None:
        node.raftctl("token", "revoke", json.loads(node.raftctl("token", "create", "app", "--role", "write:app/", "--output", "json"))["id"])

    def put_by_raftctl() -> None:
        node.raftctl("put", "token", REQUEST)
        node.raftctl("del", "token")
    yield Row(f"HTTP: creating and revoking a token {title}", "a key's PUT and DELETE", None,
              *alternate(rounds, timed(issue_by_http, repeat=20), timed(put_by_http, repeat=20)))
    yield Row(f"raftctl token create and revoke {title}", "raftctl put and del", None,
              *alternate(rounds, timed(issue_by_raftctl, repeat=3), timed(put_by_raftctl, repeat=3)))


def measure_tokens(count: int, rounds: int) -> Iterator[Row]:
    with start_node(**issued_tokens.CREDENTIALS) as node, start_node() as open_node:
        token = issued_tokens.issue_and_use(node.port, count)[0]
        listed = json.loads(node.request("GET", "/v1/tokens"))["tokens"]
        for one in node, open_node:
            one.write((f"app/{number}", entry) for number, entry in enumerate(listed))
        yield Row(f"HTTP: a list of {count:,} tokens", "the same as keys", None,
                  *alternate(rounds, *(timed(partial(node.request, "GET", path), repeat=5) for path in ("/v1/tokens", "/v1/kv/app/?prefix&whole"))))
        yield Row(f"raftctl token list of {count:,}", "raftctl get --prefix of the same", None,
                  *alternate(rounds, timed(partial(node.raftctl, "token", "list"), repeat=3),
                             timed(partial(node.raftctl, "get", "--prefix", "app/"), repeat=3)))
        yield Row(f"HTTP: a GET with one of {count:,} tokens", "a node without tokens", None,
                  *alternate(rounds, timed(partial(node.request, "GET", "/v1/kv/app/0", token=token), repeat=200),
                             timed(partial(open_node.request, "GET", "/v1/kv/app/0"), repeat=200)))
        yield from compare_writes(node, f"among {count:,}", rounds)


def measure(rounds: int) -> Iterator[Row]:
    for count in FEW, MANY:
        yield from measure_tokens(count, rounds)
