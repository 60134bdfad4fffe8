"""`raftd replay` and `raftctl export` read the data directory and the backups of a running node of the previous release."""

import unittest

from harness import ClusterTest
from raftctl import ctl, url
from replays import commit, list_commands, replay_state, save_backup
from versions import PREVIOUS


class OfflineTest(ClusterTest):
    def test_replay_gives_the_results_and_the_state_of_the_release(self) -> None:
        node = self.cluster(1, program=PREVIOUS).start().nodes[0]
        backups = []
        for number in range(3):
            response = node.propose({"op": "put", "key": "a", "value": number}, headers={"Idempotency-Key": f"key-{number}"}).json()
            self.assertEqual(list_commands(node)[response["index"]]["result"], response["result"])
            backups.append(save_backup(node))
        commit(node, {"op": "delete", "key": "a"})
        for number, (index, path) in enumerate(backups):
            self.assertEqual(ctl("export", "--from", path, endpoints=url(node))[0], f'{{"op":"put","key":"a","value":{number}}}\n')
            self.assertEqual(replay_state(node, index), path.read_bytes())
            self.assertEqual(replay_state(node, index, "--from", backups[0][1]), path.read_bytes())


if __name__ == "__main__":
    unittest.main()
