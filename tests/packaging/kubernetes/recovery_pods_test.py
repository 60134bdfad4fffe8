"""Takes backups of a release, loses its volumes, and restores it."""

import glob
import json
import os
import signal
import subprocess

from kubectl import MACHINE_ADDRESS, run, wait_until
from release import BASE_VALUES, CHART, UNWRITABLE_PATH, ReleaseTest, set_values

PODS = ["raftd-0", "raftd-1", "raftd-2"]
S3_ENDPOINT = f"http://{MACHINE_ADDRESS}:8333"
S3_KEYS = {"AWS_ACCESS_KEY_ID": "raftd", "AWS_SECRET_ACCESS_KEY": "a-secret-of-the-store"}


class RecoveryTest(ReleaseTest):
    def put(self, key, value):
        self.assertEqual(self.client().put(key, value)[0], 200)

    def cluster_id(self):
        return self.client().call("GET", "/v1/status")["cluster_id"]

    def list_backups(self):
        return sorted(glob.glob("*.snapshot", root_dir=self.volume_folder("raftd-backups")))

    def assert_waiting(self, *pods):
        """The pods have tried to join, and are in no cluster."""
        for pod in pods:
            self.wait_for_log(pod, "joining")
            self.assertIsNone(self.wait_for_status(pod)["cluster_id"])

    def test_a_backup_is_restored_once(self):
        self.install("backup.enabled=true", "backup.keep=2", "backup.schedule=* * * * *")
        self.put("key", "old")
        wait_until(lambda: self.get("cronjob", "raftd-backup")["status"].get("lastSuccessfulTime"), "a backup is taken on schedule")
        self.upgrade("backup.schedule=0 0 29 2 *")
        self.back_up()
        self.put("key", "saved")
        self.back_up()
        old_backups = self.list_backups()
        self.assertEqual([name.split("-")[1] for name in old_backups], [self.cluster_id()[:8]] * 2)
        self.put("key", "lost")
        self.assert_fails(self.upgrade_arguments("restore.id=1", "restore.from=volume"), "the cluster still serves")

        self.lose_volumes(*PODS)
        self.assert_waiting(*PODS)
        self.assert_fails(self.upgrade_arguments(), "all its volumes are empty")
        self.assertIn("No backup was taken", self.kubectl("logs", f"job/{self.back_up('Failed')}"))
        self.assert_fails(self.upgrade_arguments("restore.id=1", "restore.from=volume", "restore.file=misspelled"), old_backups[0])
        self.upgrade("restore.id=1", "restore.from=volume")
        self.assertEqual((self.client().get("key"), self.client().voters()), ("saved", [1, 2, 3]))
        restored, cluster = self.revision(), self.cluster_id()

        writer = self.start_writer(self.client())
        self.lose_volumes("raftd-0")  # The pod that has restored the file.
        self.wait_ready("raftd-0")
        self.upgrade("restore.id=", "restore.from=")
        self.roll_back(restored)
        self.assertEqual((self.cluster_id(), writer.find_lost(self.pod_client("raftd-0"))), (cluster, []))
        for _ in range(3):
            self.back_up()
        self.assertEqual(len(self.list_backups()), 4)
        self.assertLess(set(old_backups), set(self.list_backups()))

        self.lose_volumes(*PODS)
        self.assert_fails(self.upgrade_arguments("backup.keep=1"), "all its volumes are empty")
        self.back_up("Failed")
        self.assertEqual(len(self.list_backups()), 2, "a lower number frees the volume before the next download")
        self.upgrade("restore.id=2", "restore.from=nothing")
        self.assertEqual((self.client().get("key"), self.client().voters()), (None, [1, 2, 3]))

    def test_an_interrupted_restore_is_repeated_but_a_finished_one_is_not(self):
        self.install("replicaCount=1", "backup.enabled=true", "backup.schedule=0 0 29 2 *")
        self.put("key", "saved")
        self.back_up()
        self.lose_volumes("raftd-0")
        self.interrupt_restore()
        self.kubectl("delete", "pod", "raftd-0")
        self.wait_for_log("raftd-0", "waiting for the backup")
        self.upgrade("restore.id=again", "restore.from=volume")
        self.assertEqual(self.client().get("key"), "saved")

        # The first restore finishes between the check and the Job of a second one.
        self.put("key", "newer")
        self.interrupt_restore()
        job = self.helm("template", "raftd", CHART, "--show-only", "templates/reconcile-hook.yaml",
                        *set_values([*BASE_VALUES, "replicaCount=1", "restore.id=late", "restore.from=volume"]))
        self.apply(job)
        self.kubectl("wait", "--for", "condition=Failed", "job/raftd-reconcile", "--timeout", "2m")
        self.assertEqual((self.client().get("key"), self.read_state()["action"]), ("newer", ""))

    def read_state(self):
        return json.loads(self.get("configmap", "raftd-state")["data"]["state.json"])

    def interrupt_restore(self):
        """Leaves the state as a Job does that ends while it serves a backup."""
        state = {**self.read_state(), "action": "restore", "source": MACHINE_ADDRESS}
        self.kubectl("patch", "configmap", "raftd-state", "--patch", json.dumps({"data": {"state.json": json.dumps(state, indent=2)}}))

    def test_the_newest_survivor_becomes_the_cluster(self):
        self.install("replicaCount=5")
        self.take_down("raftd-4")
        writer = self.start_writer(self.client())
        self.lose_volumes("raftd-0")
        self.wait_ready("raftd-0")
        self.assertEqual(writer.find_lost(self.pod_client("raftd-0")), [])
        self.lose_volumes(*PODS)
        self.bring_back("raftd-4")
        self.assert_waiting(*PODS)
        self.assertNotEqual(self.client().put("key", 1)[0], 200)

        self.assert_fails(self.upgrade_arguments("restore.id=1", "restore.from=nothing"), "still has data")
        self.assert_fails(self.upgrade_arguments("restore.id=1", "restore.from=volume", "replicaCount=3"), "Restore with replicaCount=5")
        self.upgrade("restore.id=1", "restore.from=survivor")
        self.assertEqual((writer.find_lost(self.client()), self.client().voters()), ([], [1, 2, 3, 4, 5]))
        self.assertEqual(len(glob.glob("before-*/log.db", root_dir=self.volume_folder("data-raftd-4"))), 1)
        self.upgrade("podAnnotations.restart=1")
        self.assertEqual(writer.find_lost(self.client()), [])

    def test_a_survivor_that_cannot_be_recovered_keeps_its_data_and_blocks_no_later_restore(self):
        self.install("replicaCount=2")
        cluster = self.cluster_id()
        self.upgrade("replicaCount=1")
        self.kubectl("wait", "--for", "delete", "pod/raftd-1", "--timeout", "5m")
        self.lose_volumes("raftd-0")
        self.assert_upgrade_stalls(["replicaCount=2", "restore.id=1", "restore.from=survivor"], "waiting for the survivor raftd-1")
        self.wait_for_log("raftd-1", "Not recovered")
        self.assertEqual(self.wait_for_status("raftd-1")["cluster_id"], cluster)
        self.lose_volumes("raftd-1")
        self.wait_for_status("raftd-1")
        self.assertIn("generation", os.listdir(self.volume_folder("data-raftd-1")))  # Or its next start would recover it.
        self.upgrade("replicaCount=2", "restore.id=2", "restore.from=nothing")
        self.assertEqual(self.client().voters(), [1, 2])

    def test_the_guide_continues_after_the_terminal_of_helm_was_closed(self):
        self.install("replicaCount=1")
        with subprocess.Popen(["helm", "--namespace", self.namespace, *self.upgrade_arguments(UNWRITABLE_PATH)]) as helm:
            wait_until(lambda: self.get("job", "raftd-reconcile"), "the Job exists")
            helm.send_signal(signal.SIGHUP)
        self.assert_fails(self.upgrade_arguments(), "another operation")
        self.follow_guide("owner=helm")
        self.upgrade("env.RAFTD_AUDIT_LOG=-")
        self.put("key", "written")

    def test_the_guide_deletes_everything_after_a_failed_restore(self):
        self.install("replicaCount=1", "backup.enabled=true", "backup.schedule=0 0 29 2 *")
        self.lose_volumes("raftd-0")
        self.assert_fails(self.upgrade_arguments("restore.id=1", "restore.from=volume"), "there is no backup")
        self.follow_guide("pvc/raftd-backups")
        self.assertEqual(self.list_objects("jobs,pods,persistentvolumeclaims,secrets"), [])

    def test_a_node_without_a_leader_gives_no_backup(self):
        self.install("backup.enabled=true")
        self.kubectl("patch", "service", "raftd", "--patch", json.dumps({"spec": {"publishNotReadyAddresses": True, "selector": {
            "statefulset.kubernetes.io/pod-name": "raftd-0"}}}))  # As in the seconds until Kubernetes notices.
        self.take_down("raftd-1")
        self.take_down("raftd-2")
        self.assertIn("the node has no leader", self.kubectl("logs", f"job/{self.back_up('Failed')}"))
        self.assertEqual(os.listdir(self.volume_folder("raftd-backups")), [])

    def rclone(self, *arguments):
        return ["env", *(f"{name}={value}" for name, value in S3_KEYS.items()), "rclone", "--config", "/dev/null", "--s3-env-auth",
                "--s3-provider", "Other", "--s3-endpoint", S3_ENDPOINT, *arguments]

    def start_s3(self):
        identities = os.path.join(self.directory, "s3.json")
        with open(identities, "w", encoding="utf-8") as file:
            json.dump({"identities": [{"name": "raftd", "actions": ["Admin", "Read", "List", "Write"], "credentials": [
                {"accessKey": S3_KEYS["AWS_ACCESS_KEY_ID"], "secretKey": S3_KEYS["AWS_SECRET_ACCESS_KEY"]}]}]}, file)
        server = subprocess.Popen(["weed", "server", "-s3", f"-s3.config={identities}", f"-dir={self.directory}", f"-ip={MACHINE_ADDRESS}",
                                   "-master.volumeSizeLimitMB=16", "-volume.max=50"],
                                  cwd=self.directory, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        wait_until(lambda: subprocess.run(self.rclone("mkdir", ":s3:backups"), capture_output=True, check=False).returncode == 0, "S3 responds")
        return server

    def test_s3_has_the_backups_after_the_loss_of_the_namespace(self):
        server = self.start_s3()
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s3"}, "stringData": S3_KEYS}
        values = ["backup.enabled=true", "backup.keep=2", "backup.schedule=0 0 29 2 *", "backup.s3.path=backups/shop",
                  f"backup.s3.endpoint={S3_ENDPOINT}", "backup.s3.existingSecret=s3", "backup.s3.image=rclone:test"]
        self.apply({**secret, "stringData": {**S3_KEYS, "AWS_SECRET_ACCESS_KEY": "wrong"}})
        self.install(*values)
        self.back_up("Failed")
        self.apply(secret)
        for value in ("first", "second", "third"):
            self.put("key", value)
            self.back_up()
        names = self.list_backups()
        self.assertEqual((len(names), run(*self.rclone("lsf", ":s3:backups/shop")).split()), (2, names))

        self.kubectl("delete", "namespace", self.namespace, "--wait=false")
        self.setUp()
        self.apply(secret)
        values += ["restore.id=move", "restore.from=s3"]
        self.assert_fails(["install", "raftd", CHART, *set_values([*BASE_VALUES, *values, "restore.file=misspelled"])], "raftd-reconcile")
        self.upgrade(f"restore.file={names[0]}")
        self.assertEqual(self.client().get("key"), "second")
        server.kill()
        self.upgrade("replicaCount=1")  # The restore's values stay, but S3 is no longer needed.
        self.assertEqual(self.client().get("key"), "second")
