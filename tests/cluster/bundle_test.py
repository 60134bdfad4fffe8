"""raftd-bundle under dash: its files, its arguments, and folders as editors and mishaps leave them. To test LibreSSL, put it first in PATH."""

import os
import pathlib
import re
import shutil
import subprocess
import tarfile
import tempfile
import time
import unittest

import manual
from harness import ROOT, run_raftd

SCRIPT = os.path.join(ROOT, "server", "package", "raftd-bundle")
HOSTS = ("node1", "node2", "node3")
TOOLS = "awk cat chmod cp date dirname grep iconv mkdir mv openssl rm sed sort tar touch tr wc".split()


class BundleTest(unittest.TestCase):
    def setUp(self):
        self.work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.folder = self.work / "Ann's \"secrets\" $HOME"
        self.folder.mkdir()
        self.environment = dict(os.environ)
        self.script = SCRIPT

    def attempt(self, *arguments):
        return subprocess.run([shutil.which("dash"), self.script, *arguments], cwd=self.folder, env=self.environment, umask=0o022,
                              capture_output=True, encoding="utf-8", check=False)

    def run_script(self, *arguments):
        done = self.attempt(*arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def set_clock(self, seconds):
        """Stops the clock of `date`, which gives certificates their start. OpenSSL keeps the real time."""
        clock = self.work / "date"
        clock.write_text(f'#!/bin/sh\nexec {shutil.which("date")} -d @{int(seconds)} "$@"\n')
        clock.chmod(0o755)
        self.environment["PATH"] = f"{self.work}:{os.environ['PATH']}"

    def run_ahead(self, *arguments):
        """Runs the script once with a clock that is nine hours ahead, which OpenSSL uses to verify, too."""
        ahead = int(time.time()) + 9 * 3600
        self.set_clock(ahead)
        openssl = self.work / "openssl"
        openssl.write_text(f'#!/bin/sh\n[ "$1" != verify ] || {{ shift; set -- verify -attime {ahead} "$@"; }}\n'
                           f'exec {shutil.which("openssl")} "$@"\n')
        openssl.chmod(0o755)
        self.run_script(*arguments)
        self.environment = dict(os.environ)

    def read_manifest(self, name="node1"):
        """Returns {name: [number]}."""
        manifest = {}
        for line in (self.unpack(name) / "manifest").read_text().splitlines():
            manifest.setdefault(line.split()[0], []).append(int(line.split()[1]))
        return manifest

    def verify(self, name="node1"):
        """Returns the state and the reason by which raftd-node accepts the bundle's certificate."""
        return run_raftd("probe", "--certificate", "node.pem", "--authorities", "trusted.pem", cwd=self.unpack(name)).stdout

    def read_folder(self):
        return {path.name: path.read_bytes() for path in self.folder.iterdir()}

    def read(self, name):
        return (self.folder / name).read_text(encoding="utf-8")

    def unpack(self, name):
        target = pathlib.Path(tempfile.mkdtemp(dir=self.work))
        with tarfile.open(self.folder / f"{name}.bundle") as archive:
            for member in archive:
                (target / member.name).write_bytes(archive.extractfile(member).read())
        return target

    def describe_certificate(self, name):
        return subprocess.check_output(["openssl", "x509", "-noout", "-text", "-in", self.unpack(name) / "node.pem"], text=True)

    def assert_node_starts(self, name, node_id, url):
        done = run_raftd("--dry-run", "--data-dir", "data", "--id", str(node_id), "--advertise", url, "--token-file", "tokens",
                         "--tls-cert", "node.pem", "--tls-key", "node.key", "--tls-ca", "trusted.pem", cwd=self.unpack(name))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotRegex(done.stderr, "warning (tls|access|tokens)")

    def assert_rejects(self, status, cause, *arguments):
        before = self.read_folder()
        done = self.attempt(*arguments)
        self.assertIn(cause, done.stderr)
        self.assertEqual((done.returncode, done.stdout), (status, ""))
        self.assertEqual(self.read_folder(), before)

    def test_bundles_start_nodes_and_only_the_owner_reads_the_folder(self):
        self.run_script("node1:9001", "10.0.0.2", "[fd00::3]:9003", "--name", "balancer.example.com", "--name", "10.0.0.9")
        self.assertEqual(self.read("nodes"), "1 node1:9001\n2 10.0.0.2:9001\n3 [fd00::3]:9003\n")
        self.assert_node_starts("node1", 1, "https://node1:9001")
        self.assert_node_starts("10.0.0.2", 2, "https://10.0.0.2:9001")
        self.assert_node_starts("fd00--3", 3, "https://[fd00::3]:9003")
        self.assertIn("IP Address:10.0.0.2, DNS:localhost, DNS:balancer.example.com, IP Address:10.0.0.9, URI:raftd://node/2",
                      self.describe_certificate("10.0.0.2"))
        self.assertEqual({path.stat().st_mode & 0o777 for path in self.folder.iterdir()}, {0o600})
        self.assertNotIn(self.read("ca.key").splitlines()[1].encode(), self.read_folder()["node1.bundle"])
        settings = subprocess.check_output(["sh", "-c", '. ./client.env; echo "$RAFTCTL_ENDPOINTS"; cat "$RAFTCTL_TOKEN_FILE"'],
                                           cwd=self.folder, text=True)
        self.assertEqual(settings, "https://node1:9001,https://10.0.0.2:9001,https://[fd00::3]:9003\n" + self.read("admin.token"))

    def test_it_needs_only_posix_tools_and_gives_them_no_secret_as_an_argument(self):
        tools, log = self.work / "tools", self.work / "arguments"
        tools.mkdir()
        for tool in TOOLS:
            (tools / tool).write_text(f'#!/bin/sh\nprintf "%s\\n" "$*" >>{log}\nexec {shutil.which(tool)} "$@"\n')
            (tools / tool).chmod(0o755)
        self.environment["PATH"] = str(tools)
        self.run_script(*HOSTS)
        self.assertEqual(self.attempt().stderr, "")
        token = self.run_script("--token", "write", "shop", "--next-authority")
        self.assertRegex(token, "^[0-9a-f]{32}\n$")
        self.assertIn(f"write  {token.strip()}  shop\n", (self.unpack("node3") / "tokens").read_text())
        self.assertIn("-cf node1.bundle", log.read_text())
        for line in self.read("tokens").splitlines():
            self.assertNotIn(line.split()[1], log.read_text())

    def test_each_run_rewrites_all_bundles_and_keeps_the_secrets(self):
        self.run_script(*HOSTS)
        before = self.read_folder()
        self.run_script("node2", "node4", "3=db3", "1=")
        after = self.read_folder()
        self.assertEqual(self.read("nodes"), "2 node2:8001\n3 db3:8001\n4 node4:8001\n")
        self.assertEqual(sorted(name for name in after if name.endswith(".bundle")), ["db3.bundle", "node2.bundle", "node4.bundle"])
        self.assertNotEqual(after["node2.bundle"], before["node2.bundle"])
        self.assertEqual(after["serial"].split()[:2], before["serial"].split())
        self.assertGreater(int(after["serial"].split()[-1]), int(before["serial"].split()[-1]))
        for name in "ca.key", "ca.pem", "tokens", "admin.token", "options":
            self.assertEqual(after[name], before[name])

    def test_the_serial_rises_if_the_clock_stands_still_or_goes_back(self):
        for seconds, serial in (1700000000, 1700000000), (1700000000, 1700000001), (1600000000, 1700000002), (1750000000, 1750000000):
            self.set_clock(seconds)
            self.run_script("node1", "node2")
            self.assertEqual(self.read_manifest()["serial"], [serial])

    def test_two_copies_that_reach_the_same_serial_have_different_nonces(self):
        self.set_clock(1700000000)
        self.run_script("node1", "node2")
        first = self.read_manifest()
        manifests = []
        for self.folder in self.folder, shutil.copytree(self.folder, self.work / "copy"):
            self.run_script()
            manifests.append(self.read_manifest())
            self.assertEqual(self.read_manifest("node2"), manifests[-1] | {"id": [2]})
            self.assertEqual(manifests[-1]["earlier"], first["nonce"] + first["serial"])
        self.assertEqual(manifests[0]["serial"], manifests[1]["serial"])
        self.assertNotEqual(manifests[0]["nonce"], manifests[1]["nonce"])

    def extract_released_script(self, commit):
        released = self.work / commit
        released.write_bytes(subprocess.check_output(["git", "show", f"{commit}:server/package/raftd-bundle"], cwd=ROOT))
        return released

    def create_own_authority(self, name, days, issuer=None):
        """Writes NAME.key and NAME.pem to the folder."""
        (self.folder / "extensions").write_text("basicConstraints = CA:TRUE\nsubjectKeyIdentifier = hash\n")
        signer = f"-CA {issuer}.pem -CAkey {issuer}.key -set_serial 1" if issuer else f"-signkey {name}.key"
        for command in (f"ecparam -name prime256v1 -genkey -out {name}.key", f"req -new -key {name}.key -subj /CN={name} -out request",
                        f"x509 -req -in request -extfile extensions -days {days} {signer} -out {name}.pem"):
            subprocess.run(["openssl", *command.split()], cwd=self.folder, check=True, capture_output=True)

    @unittest.skipUnless(manual.has_commit(manual.PREVIOUS_RELEASE), "the clone lacks the previous release")
    def test_standard_output_is_that_of_the_previous_release(self):
        outputs = []
        for self.script in self.extract_released_script(manual.PREVIOUS_RELEASE), SCRIPT:
            self.run_script("node1", "node2")
            self.create_own_authority("ca", 100)  # It expires before the certificates.
            outputs.append([self.run_script(argument) for argument in ("node3", "3=", *["--next-authority"] * 3)])
        self.assertEqual(outputs[1], outputs[0])

    def test_an_intermediate_authority_outlives_its_root(self):
        self.run_script("node1", "node2")
        self.create_own_authority("root", -1)
        self.create_own_authority("ca", 1000, "root")
        (self.folder / "ca.pem").write_text(self.read("ca.pem") + self.read("root.pem"))
        self.run_script()
        self.assertIn("state trusted", self.verify())

    @unittest.skipUnless(manual.has_commit(manual.FIRST_WITH_BUNDLES), "the clone lacks the release 1.1.0")
    def test_this_script_and_the_previous_one_take_turns_in_a_folder_of_1_1_0(self):
        first, previous = map(self.extract_released_script, (manual.FIRST_WITH_BUNDLES, manual.PREVIOUS_RELEASE))
        history = []
        for self.script, step in (first, 1), (SCRIPT, 2), (previous, 3), (SCRIPT, 1):
            self.assertIn(f"Step {step} of 3", self.run_script("node1", "node2", "--next-authority"))
            manifest = self.read_manifest()
            self.assertEqual(manifest.get("earlier", []), sorted(history))
            self.assertGreater(manifest["serial"][0], max(history, default=0))
            history += manifest["serial"] + manifest.get("nonce", [])

    def test_the_list_of_serials_survives_a_merge_and_the_loss_of_its_last_line_end(self):
        self.run_script("node1", "node2")
        (self.folder / "serial").write_bytes(b"<<<<<<< HEAD\r\n9000000002\r\n=======\r\n9000000001\r\n>>>>>>> 1234567\r\n9000000000")
        self.run_script()
        self.assertRegex(self.read("serial"), r"^9000000000\n9000000001\n9000000002\n\d{9}\n9000000003\n$")

    def test_secrets_that_were_copied_with_a_loose_mode_become_private(self):
        self.run_script(*HOSTS)
        secrets = [self.folder / "ca.key", self.folder / "tokens"]
        for path in secrets:
            path.chmod(0o666)
        self.run_script()
        self.assertEqual([path.stat().st_mode & 0o777 for path in secrets], [0o600, 0o600])

    def test_any_file_of_a_cluster_prevents_new_secrets(self):
        for name in "ca.key", "ca.pem", "next.key", "next.pem", "previous.pem", "tokens", "admin.token", "nodes":
            with self.subTest(name):
                self.folder = pathlib.Path(tempfile.mkdtemp(dir=self.work))
                (self.folder / name).write_text("1 node1:8001\n")
                self.assert_rejects(1, "which has other secrets", *HOSTS)

    def test_lost_files_are_never_made_again(self):
        self.run_script(*HOSTS)
        for name in "ca.key", "ca.pem", "tokens", "options":
            (self.folder / name).rename(self.work / name)
            self.assert_rejects(1, f"{name} is missing", *HOSTS)
            if name != "options":
                self.assert_rejects(1, "The folder of secrets is lost")
            (self.work / name).rename(self.folder / name)
        (self.folder / "ca.key").write_bytes((self.unpack("node1") / "node.key").read_bytes())
        self.assert_rejects(1, "ca.key does not belong to ca.pem")
        (self.folder / "ca.pem").write_text("<<<<<<< HEAD\n")
        self.assert_rejects(1, "is not a certificate")

    def test_bad_arguments_change_nothing(self):
        self.assert_rejects(2, "has no list of nodes")
        self.assert_rejects(2, "at least two hosts", "node1")
        self.assert_rejects(2, "is not a host", "node1,node2,node3")
        self.run_script(*HOSTS)
        for host, cause in {"https://node4": "the scheme", "https://node4:8001": "the scheme", "ops@node4": "the user", "node4.": "final dot",
                            "../node4": "only ASCII", "node4\nnode5": "only ASCII", "$(id)": "only ASCII", "node 4": "of its own", "": "is empty",
                            "10.0.0.256": "0 to 255", "node4-": "no hyphen", "1:2:3": "IPv6", "fe80::1%eth0": "no zone",
                            "node4:65536": "no port from 1 to 65535", "node4:http": "no port from 1 to 65535"}.items():
            self.assert_rejects(2, cause, host)
        self.assert_rejects(2, "the list would have 0", "1=", "2=", "3=")
        self.assert_rejects(2, "into the file options", "RAFTD_MACHINE=etcd")
        self.assert_rejects(2, "Leave out the port", "--name", "balancer:443")
        self.assert_rejects(2, "is not a step", "--next-authority=4")
        self.assert_rejects(2, "only one step", "--next-authority=1", "--next-authority=2")
        self.assert_rejects(2, "is not a node ID", "x=node4")
        self.assert_rejects(2, "node2 is node 2 already", "3=node2")
        self.assert_rejects(2, "at most 31", *(f"host{number}" for number in range(29)))
        self.assert_rejects(2, "is not a host name", "--name", "a,URI:raftd://node/1")
        self.assert_rejects(2, "is not a role", "--token", "shop", "write")
        self.assert_rejects(2, "one line", "--token", "read", "shop\nadmin token")
        self.assert_rejects(2, "usage", "--token", "write")
        self.assert_rejects(2, "no option --port", "--port", "9001")

    def test_options_that_raftd_node_manages_are_rejected(self):
        self.run_script(*HOSTS)
        for name in "DATA_DIR", "CLUSTER", "REPLACE", "RESTORE":
            (self.folder / "options").write_text(f"  RAFTD_{name} = value\n")
            self.assert_rejects(1, f"must not set RAFTD_{name}")
        (self.folder / "options").write_text("# A comment\nexport RAFTD_MACHINE=etcd\n")
        self.assert_rejects(1, "line 2 of the file options")

    def test_each_option_of_raftd_is_recognized_without_its_prefix(self):
        self.run_script(*HOSTS)
        options = set(re.findall(r"^  --([a-z0-9-]+)", run_raftd("--help").stdout, re.MULTILINE)) - {"help", "version"}
        names = sorted(option.upper().replace("-", "_") for option in options)
        self.assertIn("MACHINE", names)
        for name in names:
            (self.folder / "options").write_text(f"{name}=1\n")
            self.assertIn(f"Write RAFTD_{name}\n", self.attempt().stderr, "see further_options in raftd-bundle")

    def test_edited_files_work_however_they_were_saved(self):
        self.run_script(*HOSTS)
        texts = {"tokens": self.read("tokens") + "certificate read Zo\u00eb\n", "options": "RAFTD_MACHINE=etcd\n",
                 "names": "balancer\n", "nodes": self.read("nodes")}
        for encoding, line_end in ("utf-8", "\n"), ("utf-8-sig", "\r\n"), ("utf-8", "\r"):
            with self.subTest(encoding=encoding, line_end=line_end):
                for name, text in texts.items():
                    (self.folder / name).write_bytes(text.rstrip().replace("\n", line_end).encode(encoding))
                token = self.run_script("--token", "write", "shop").strip()
                bundle = self.unpack("node2")
                self.assertEqual((bundle / "tokens").read_bytes(), f"{texts['tokens']}write  {token}  shop\n".encode())
                self.assertEqual((bundle / "options").read_bytes(), texts["options"].encode())
                self.assertIn("DNS:balancer,", self.describe_certificate("node2"))

    def test_a_file_in_another_encoding_is_rejected(self):
        self.run_script(*HOSTS)
        text = self.read("tokens") + "read  0123456789abcdef  Zo\u00eb\n"
        for encoding in "utf-16", "latin-1":
            with self.subTest(encoding):
                (self.folder / "tokens").write_bytes(text.encode(encoding))
                before = self.read_folder()
                done = self.attempt()
                self.assertEqual(done.returncode, 1)
                self.assertIn("tokens is not valid UTF-8", done.stderr)
                self.assertEqual(self.read_folder(), before)

    def test_each_step_to_a_new_authority_trusts_the_certificates_of_the_one_before(self):
        self.run_script(*HOSTS)
        steps = [self.unpack("node1")]
        for _ in range(3):
            self.run_script("--next-authority")
            steps.append(self.unpack("node1"))
        trusts = [[subprocess.run(["openssl", "verify", "-x509_strict", "-CAfile", truster / "trusted.pem", signed / "node.pem"],
                                  capture_output=True, check=False).returncode == 0 for signed in steps] for truster in steps]
        self.assertEqual(trusts, [[True, True, False, False], [True] * 4, [True] * 4, [False, False, True, True]])

    def read_authorities(self):
        return {name: content for name, content in self.read_folder().items() if name.endswith((".key", ".pem"))}

    def test_a_numbered_step_is_repeated_and_no_step_is_skipped(self):
        self.run_script(*HOSTS)
        for step in 1, 2, 3:
            self.assert_rejects(2, f"The next one is: raftd-bundle --next-authority={step}", f"--next-authority={step % 3 + 1}")
            before = self.read_authorities()
            done = self.attempt(f"--next-authority={step}")
            self.assertEqual((done.returncode, "only when it starts" in done.stderr), (0, step != 2))
            after = self.read_authorities()
            self.assertNotEqual(after, before)
            self.assertIn(f"Step {step} of 3", self.run_script("--next-authority", str(step)))
            self.assertEqual(self.read_authorities(), after)

    def replace_invalid_authority(self, cause):
        self.assert_rejects(1, f"the authority in ca.pem {cause}")
        self.assert_rejects(1, "If the authority is not valid", "--next-authority=3")
        self.assertEqual(self.attempt("--next-authority=1").stderr.count("do not install these bundles"), 1)
        self.assertIn("state untrusted", self.verify())
        self.run_script("--next-authority=2")
        self.assertIn("state trusted", self.verify())

    def test_an_authority_from_the_future_is_refused_and_replaced(self):
        self.run_ahead(*HOSTS)
        self.assertIn("is not valid yet", self.verify())
        self.replace_invalid_authority("is not valid before")

    def test_an_expired_authority_is_refused_and_replaced(self):
        self.run_script(*HOSTS)
        subprocess.run("openssl x509 -in ca.pem -signkey ca.key -days -1 -out ca.pem".split(), cwd=self.folder, check=True, capture_output=True)
        self.replace_invalid_authority("expired at")

    def test_the_authority_of_the_running_nodes_stays_trusted_after_a_step_2_into_the_future(self):
        self.run_script(*HOSTS)
        running = self.read("ca.pem")
        self.run_ahead("--next-authority=1")
        self.run_ahead("--next-authority=2")
        self.replace_invalid_authority("is not valid before")
        self.assertIn(running, self.read("trusted.pem"))

    def test_a_next_authority_from_the_future_never_signs_and_blocks_no_revocation(self):
        self.run_script(*HOSTS)
        self.run_ahead("--next-authority=1")
        done = self.attempt()
        self.assertEqual(done.returncode, 0)
        self.assertIn("state trusted", self.verify())
        for option in "--next-authority", "--next-authority=2":
            self.assert_rejects(1, "next.pem is not valid before", option)
        way_out = done.stderr.partition("begin again: ")[2].replace("raftd-bundle", f"dash {SCRIPT}")
        subprocess.run(way_out, shell=True, cwd=self.folder, check=True, capture_output=True)
        self.run_script("--next-authority=2")
        self.assertIn("state trusted", self.verify())


if __name__ == "__main__":
    unittest.main()
