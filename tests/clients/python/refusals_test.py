"""The refusals of a service, and rejections that are in the log."""

import json
import pickle
from typing import Any
from unittest import mock

import raftd
from support import ClientTest, start

REFUSAL = {"code": "taken", "data": {"seat": 2**60 + 1}}


def rejection(**members: object) -> dict[str, Any]:
    body = {"status": 422, "code": "invalid_command", "detail": "the seat is taken", "outcome": "rejected", **members}
    return {"status": 422, "forward": False, "body": body}


class RefusalTest(ClientTest):
    options = {"count": 2}

    def test_error_has_the_refusal(self) -> None:
        for members in ({"refusal": REFUSAL}, {"refusal": {}}, {}):
            for call in (self.db.propose, self.db.query, lambda query: next(self.db.watch_query(query))):
                self.rig.fault(0, **rejection(**members))
                error = self.fails(raftd.Rejected, "invalid_command", call, 1)
                self.assertEqual(pickle.loads(pickle.dumps(error)).refusal, members.get("refusal"))

    def test_later_refusal_ends_a_watch(self) -> None:
        refused = rejection(refusal=REFUSAL)
        for fault in (refused, {"status": 200, "forward": False, "body": f"event: end\ndata: {json.dumps(refused['body'])}\n\n"}):
            watch = self.db.watch_query({"op": "get", "key": "k"})
            start(next, watch)()
            self.rig.fault(**fault)
            self.rig.disconnect()
            self.assertEqual(self.fails(raftd.Rejected, "invalid_command", next, watch).refusal, REFUSAL)
            self.rig.clear()

    @mock.patch("raftd._retry.FIRST_TIMEOUT", 60)
    @mock.patch("raftd._retry.Retry.choose_hedge_delay", lambda _: 0.3)
    def test_recorded_rejection_of_the_hedge_leaves_the_silent_node(self) -> None:
        self.rig.fault(0, stall_after=0, times=None)
        self.rig.fault(1, **rejection(recorded=True, refusal=REFUSAL))
        self.assertEqual(self.fails(raftd.Rejected, "invalid_command", self.db.propose, 1, timeout=600).refusal, REFUSAL)
        self.db.get("k")
        self.assertEqual(self.rig.requests("get")[0]["node"], 1)
