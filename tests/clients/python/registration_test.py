"""Keys that live as long as their process."""

from harness import wait_for
from support import ClientTest, problem


class RegistrationTest(ClientTest):
    def test_is_renewed_without_a_change_and_deleted_at_the_end(self) -> None:
        self.direct.put("k", "predecessor")
        value = {"port": 1}
        with self.db.register("k", value, ttl=6):
            entry = self.direct.entry("k")
            value["port"] = 2
            self.wait_requests("touch", 2)
            self.assertEqual((self.direct.entry("k"), entry.value), (entry, {"port": 1}))
        self.assertIsNone(self.direct.get("k"))
        self.db.register("k", 1, ttl=600)
        self.db.close()
        self.assertIsNone(self.direct.get("k"))

    def test_returns_after_an_outage_and_in_another_cluster(self) -> None:
        self.db.register("k", 1, ttl=1)
        self.rig.fault(**problem(503, "no_leader", times=None))
        wait_for(lambda: not self.direct.get("k"), "the key expires")
        self.rig.clear()
        wait_for(lambda: self.direct.get("k"), "the key returns")
        self.rig.replace_cluster()
        other = self.client(self.rig.urls)
        wait_for(lambda: other.get("k"), "the key is in the new cluster")

    def test_leaves_the_key_of_a_successor_alone(self) -> None:
        with self.db.register("k", "old", ttl=1):
            self.direct.put("k", "new")
            self.wait_requests("absent", 2)
        self.assertEqual(self.direct.get("k"), "new")
