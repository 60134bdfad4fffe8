"""The base of the tests that install the chart."""

import base64
import json
import os
import re
import subprocess
import unittest
import uuid

from kubectl import ROOT, Client, PodsTest, run, wait_until

CHART = os.path.join(ROOT, "server", "package", "chart")
# Several releases must fit on two cores.
BASE_VALUES = ["image.repository=raftd", "image.tag=latest", "image.pullPolicy=Never", "resources.requests.cpu=10m"]
EVERYTHING = ["machine=etcd", "tls.certManager.issuerRef.name=authority", "backup.enabled=true", "backup.s3.path=bucket/folder",
              "restore.id=1798969114", "restore.from=s3", "metrics.serviceMonitor.enabled=true", "metrics.prometheusRule.enabled=true",
              "env.RAFTD_AUDIT_LOG=-", "env.PASSWORD.valueFrom.secretKeyRef.name=shop", "podLabels.tier=1", "extraHosts={db.example.com}"]
# No node can start with it, but the dry run before an upgrade does not see that.
UNWRITABLE_PATH = "env.RAFTD_AUDIT_LOG=/etc/audit.log"


def read(*path):
    with open(os.path.join(ROOT, *path), encoding="utf-8") as file:
        return file.read()


def set_values(values):
    return [argument for value in values for argument in ("--set", value)]


def is_helm_3():
    return run("helm", "version", "--short").startswith("v3.")


def extract_chart(directory):
    """Returns the folder of the previous release's chart. Skips the test in a clone without that commit."""
    release = read("tests", "cluster", "upgrade", "previous").splitlines()[-1].split()[0]
    archive = subprocess.run(["git", "-C", ROOT, "archive", release, "server/package/chart", "api/prometheus"],
                             capture_output=True, check=False)
    if archive.returncode != 0:
        raise unittest.SkipTest("needs the history of the repository")
    subprocess.run(["tar", "-x", "-C", directory], input=archive.stdout, check=True)
    return os.path.join(directory, "server", "package", "chart")


class ReleaseTest(PodsTest):
    """Manages the release `raftd`, whose pods are raftd-0 and so on."""

    authority = None  # The file of the test's own authority.

    def helm(self, *arguments):
        return run("helm", "--namespace", self.namespace, *arguments)

    def install(self, *values, name="raftd", chart=CHART):
        return self.helm("install", name, chart, "--wait", "--timeout", "10m", *set_values([*BASE_VALUES, *values]))

    def follow_guide(self, text, **variables):
        """Runs the only block of commands in the guide and the chart's README that contains the text, or else the only such command in a
        table. Returns the output."""
        guide = read("docs", "kubernetes.md") + read(CHART, "README.md")
        blocks = [block for block in re.findall(r"```sh\n(.*?)```", guide, re.DOTALL) if text in block]
        [block] = blocks or [command for command in re.findall(r"(?m)^\| `(.*?)` \|", guide) if text in command]
        functions = [f'{program}() {{ timeout 10m {program} --namespace {self.namespace} "$@"; }}' for program in ("helm", "kubectl")]
        assignments = [f"{name}={value}" for name, value in {"chart": CHART, **variables}.items()]
        return run("env", "-C", self.directory, *assignments, "bash", "-ec", "\n".join([*functions, block]))

    def upgrade_arguments(self, *values):
        return ["upgrade", "raftd", CHART, "--reuse-values", "--timeout", "10m", *set_values(values)]

    def upgrade(self, *values, options=()):
        self.helm(*self.upgrade_arguments(*values), *options)

    def roll_back(self, revision, options=()):
        self.helm("rollback", "raftd", str(revision), "--timeout", "10m", *options)

    def revision(self):
        return json.loads(self.helm("status", "raftd", "--output", "json"))["version"]

    def assert_fails(self, arguments, cause):
        """Helm must fail, and print the cause."""
        done = subprocess.run(["helm", "--namespace", self.namespace, *arguments], capture_output=True, text=True, check=False)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        self.assertIn(cause, done.stdout + done.stderr)

    def assert_upgrade_stalls(self, values, reason):
        """Helm gives up, while the Job keeps waiting for that reason."""
        self.kubectl("delete", "job", "raftd-reconcile", "--ignore-not-found")
        self.assert_fails([*self.upgrade_arguments(*values), "--timeout", "45s"], "raftd-reconcile")
        self.wait_for_log("job/raftd-reconcile", reason)

    def wait_for_log(self, source, text):
        command = ["kubectl", "--namespace", self.namespace, "logs", source]
        wait_until(lambda: text in subprocess.run(command, capture_output=True, text=True, check=False).stdout, f"{source} logs {text!r}")

    def read_secret(self, name, key):
        return base64.b64decode(self.get("secret", name)["data"][key]).decode()

    def find_authority(self, name="raftd"):
        """Returns the file of the test's authority, or else of the chart's. Returns None without TLS."""
        published = None if self.authority else self.get("configmap", f"{name}-ca")
        if not published:
            return self.authority
        path = os.path.join(self.directory, f"{name}-ca.pem")
        with open(path, "w", encoding="utf-8") as file:
            file.write(published["data"]["ca.crt"])
        return path

    def client(self, name="raftd"):
        return Client(self.get("service", name)["spec"]["clusterIP"], self.read_secret(f"{name}-tokens", "admin-token"), self.find_authority(name))

    def pod_client(self, pod):
        address = self.get("pod", pod)["status"].get("podIP", "127.0.0.1")
        return Client(address, self.read_secret("raftd-tokens", "admin-token"), self.find_authority())

    def wait_for_status(self, pod):
        """Returns /v1/status of a pod that may not exist yet."""
        def get_status():
            status, response = self.pod_client(pod).request("GET", "/v1/status") if self.get("pod", pod) else (0, None)
            return status == 200 and response
        return wait_until(get_status, f"{pod} responds")

    def list_runs(self):
        """Maps each node's pod to what changes when it is replaced or restarts."""
        def count_restarts(pod):
            return sum(status["restartCount"] for status in pod["status"].get("containerStatuses", []))
        return {pod["metadata"]["name"]: (pod["metadata"]["uid"], count_restarts(pod))
                for pod in self.list_objects("pods", "--selector", "app.kubernetes.io/component=node")}

    def volume_folder(self, claim):
        return self.get("persistentvolume", self.get("persistentvolumeclaim", claim)["spec"]["volumeName"])["spec"]["local"]["path"]

    def take_down(self, pod):
        """Restarts the pod with an unreadable data directory."""
        os.chmod(os.path.join(self.volume_folder(f"data-{pod}"), "data"), 0)
        self.kubectl("delete", "pod", pod)

    def bring_back(self, pod):
        os.chmod(os.path.join(self.volume_folder(f"data-{pod}"), "data"), 0o700)
        self.kubectl("delete", "pod", pod)

    def define_custom_resources(self):
        self.kubectl("apply", "--server-side", "--filename", os.path.join(os.path.dirname(__file__), "definitions"))
        self.kubectl("wait", "--for", "condition=Established", "customresourcedefinitions", "--all", "--timeout", "2m")

    def back_up(self, outcome="Complete"):
        """Runs the CronJob now, and returns the name of its Job, which must have that outcome."""
        job = f"backup-{uuid.uuid4().hex[:6]}"
        self.kubectl("create", "job", job, "--from", "cronjob/raftd-backup")

        def list_outcomes():
            return {condition["type"] for condition in self.get("job", job)["status"].get("conditions", [])} & {"Complete", "Failed"}
        self.assertEqual(wait_until(list_outcomes, "the backup ends"), {outcome})
        return job
