"""The checks for a service, whose keys need the role of a backup."""

import pathlib

from credentials import bearer
from harness import wait_for
from permissions.client import Principal, with_role
from permissions.transports import HTTP1


class ServiceChecks:
    def check_service(self) -> None:
        fixture, keys = self.fixture, self.named("/v1/kv")
        self.assertEqual([call.table_role for call in keys], [call.table_role for call in self.named("GET /v1/snapshot")])
        token = fixture.draw_secret()
        fixture.reload_tokens([f"write:{fixture.machine.key} {token}"])
        limited = Principal("a token for the key's prefix", set(), "forbidden", (token,))
        self.check_limits([self.anonymous, self.wrong, limited, *self.by_token.values()], keys, thorough=True)
        self.check_limits([self.by_token["read"], self.by_token["write"]], self.calls)
        self.check_downgrades([("admin", "write"), ("admin", None)], self.create_token, keys, kept_role="admin")
        self.check_downgrade_of_a_wait("wait=60s")
        self.check_downgrade_of_a_wait("min_index=1000000&timeout=20s")
        self.check_audit_of_keys()
        self.check_machine_without_keys()
        self.check_machine()

    def check_downgrade_of_a_wait(self, parameters: str) -> None:
        fixture, token = self.fixture, self.fixture.draw_secret()
        fixture.reload_tokens([f"admin {token}"])
        connection = self.connect(with_role("an admin token", "admin", (token,))).connections.get(HTTP1, fixture.leader)
        wait = connection.start("GET", f"/v1/kv/missing?{parameters}", [*bearer(token).items(), ("if-none-match", '"0"')], b"")
        fixture.barrier(fixture.leader)
        fixture.reload_tokens([f"write {token}"])
        wait.wait()
        self.assertEqual(wait.status(), 403)

    def check_audit_of_keys(self) -> None:
        node, log = self.fixture.leader, pathlib.Path(self.fixture.audit_log)
        self.assertEqual(node.ask("GET", "/v1/kv/unchanged?prefix", headers={**node.headers, "If-None-Match": "*"}).status, 304)
        self.assertEqual(node.ask("GET", "/v1/kv/listed?prefix").status, 200)
        wait_for(lambda: "/v1/kv/listed" in log.read_text(), "the read is in the audit log")
        self.assertNotIn("/v1/kv/unchanged", log.read_text())
