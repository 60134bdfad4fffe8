"""Slow name servers."""

import socket
import time
from typing import Any
from unittest import mock

from support import ClientTest, only_for_threads


class LookupTest(ClientTest):
    @only_for_threads
    def test_lookup_that_outlasts_its_attempt_is_used(self) -> None:
        resolve, read_clock = socket.getaddrinfo, time.monotonic
        delays: list[float] = []

        def resolve_slowly(*arguments: Any, **options: Any) -> Any:
            delays.append(100)  # Longer than any attempt.
            self.assertLess(len(delays), 5, "the client discards its lookups")
            return resolve(*arguments, **options)

        db = self.client(self.rig.urls, timeout=600)
        with mock.patch("socket.getaddrinfo", resolve_slowly), mock.patch("time.monotonic", lambda: read_clock() + sum(delays)):
            self.assertEqual(db.add("k", 1), 1)
