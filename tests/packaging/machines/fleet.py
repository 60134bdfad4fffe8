"""Machines with systemd and the operator's own computer, as containers on a network that has no route to others. See `run`."""

import collections
import contextlib
import ipaddress
import json
import os
import pty
import random
import re
import subprocess
import unittest

import manual
from harness import wait_for

HOSTS = ("node1", "node2", "node3")
ALL_HOSTS = ("desk", *HOSTS, "node4", "db3", "standby", "standby2", "standby3")
PROMPT = b"Type yes to continue: "
SUDO_PROMPT = b"password for ops: "
COMMAND_DEADLINE = 180
SYSTEMD_OPTIONS = ["--cap-add", "SYS_ADMIN", "--cap-add", "SYS_PTRACE", "--security-opt", "seccomp=unconfined", "--cgroupns", "private",
                   "--tmpfs", "/run", "--tmpfs", "/tmp", "--env", "container=docker"]

Result = collections.namedtuple("Result", "status output")


def docker(*arguments):
    done = subprocess.run(["docker", *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"docker {' '.join(arguments)}: {done.stderr}"
    return done.stdout.strip()


def run_on_terminal(command, reply):
    """Runs the command on a terminal, and types the reply at each question of raftd-node or sudo."""
    terminal, device = pty.openpty()
    with subprocess.Popen(command, stdin=device, stdout=device, stderr=device) as process:
        os.close(device)
        output, answered = b"", 0
        with contextlib.suppress(OSError):  # The end of the output.
            while chunk := os.read(terminal, 4096):
                output += chunk
                if output.count(PROMPT) + output.count(SUDO_PROMPT) > answered:
                    answered += 1
                    os.write(terminal, f"{reply}\n".encode())
    os.close(terminal)
    return Result(process.returncode, output.decode().replace("\r", ""))


class Computer:
    """A container, and a shell in it."""

    def __init__(self, container, user, prelude):
        self.container, self.user, self.prelude = container, user, prelude

    def format_command(self, commands, *options):
        return ["docker", "exec", "--user", self.user, *options, self.container,
                "timeout", "--foreground", str(COMMAND_DEADLINE), "bash", "-ec", f"{self.prelude}\n{commands}"]

    def attempt(self, commands, reply=None, data=b""):
        """Runs the commands with the data as their input. With a reply, they run on a terminal instead."""
        if reply is not None:
            return run_on_terminal(self.format_command(commands, "-it"), reply)
        done = subprocess.run(self.format_command(commands, "-i"), input=data, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        return Result(done.returncode, done.stdout.decode(errors="replace"))

    def run(self, commands, **options):
        """Returns the output of commands that must succeed."""
        result = self.attempt(commands, **options)
        assert result.status == 0, f"{commands}\nexited with {result.status}:\n{result.output}"
        return result.output.strip()

    def succeeds(self, commands):
        return self.attempt(commands).status == 0

    def read(self, path):
        return subprocess.run(self.format_command(f"cat {path}"), capture_output=True, check=True).stdout

    def write(self, path, data):
        self.run(f"cat >{path}", data=data)


class Machine(Computer):
    """Its shell is root's after `sudo -s`."""

    def __init__(self, container):
        super().__init__(container, "root", "cd; . ./.bashrc")

    def wait_for_boot(self):
        wait_for(lambda: self.succeeds("systemctl is-active multi-user.target"), "the machine has booted", 120)

    def crash(self):
        docker("kill", self.container)

    def boot(self):
        docker("start", self.container)
        self.wait_for_boot()

    def lose_disk(self):
        """The node comes back with an empty directory."""
        self.run("systemctl stop raftd; rm -r /var/lib/raftd/*; systemctl start raftd")

    def unmount_volume(self):
        """The node comes back with another, empty directory, and without backups."""
        self.run("systemctl stop raftd; mv /var/lib/raftd ~/volume; rm -f /var/lib/raftd-backups/*; systemctl start raftd")

    def mount_volume(self):
        self.run("systemctl stop raftd; rm -r /var/lib/raftd; mv ~/volume /var/lib/raftd; systemctl start raftd")

    def get_pid(self):
        return int(self.run("systemctl show raftd --property MainPID --value"))

    def get_fingerprint(self):
        """Returns a text that changes with the installed files, with the data's identity or copies, and with the node's process."""
        return self.run("""find /etc/raftd /etc/default/raftd /etc/systemd/system/raftd.service.d /run/raftd.once /var/lib/raftd/identity \\
            -type f -exec sha256sum {} + 2>/dev/null | sort; ls -d /var/lib/raftd*; systemctl show raftd --property InvocationID""")

    def count_old_directories(self, purpose="old"):
        return int(self.run(f"find /var/lib -path '/var/lib/raftd.{purpose}.*/identity' | wc -l"))


class Writer:
    """A client on the operator's computer that writes new keys all the time. It follows the folder's settings."""

    LOOP = """for ((key = 1; ; key++)); do
        . ./client.env; ! raftctl --timeout 2s put written/$key 1 >/dev/null 2>&1 || echo $key >>~/acknowledged; sleep 0.2
    done"""

    def __init__(self, desk):
        self.desk = desk
        desk.run(f"touch ~/acknowledged; ({self.LOOP}) </dev/null >/dev/null 2>&1 &")
        self.wait_for_progress()

    def list_acknowledged(self):
        return {f"written/{key}" for key in self.desk.run("cat ~/acknowledged").split()}

    def wait_for_progress(self):
        before = self.list_acknowledged()
        wait_for(lambda: len(self.list_acknowledged() - before) > 1, "further writes are acknowledged", 60)

    def find_lost(self):
        """Waits for further writes, and returns the acknowledged keys that the cluster lacks."""
        self.wait_for_progress()
        acknowledged = self.list_acknowledged()
        self.desk.run("raftctl export written/ >~/exported")
        return acknowledged - {json.loads(line)["key"] for line in self.desk.read("~/exported").splitlines()}


class FleetTest(unittest.TestCase):
    """`self.desk` is the operator's computer, whose shell is in the folder of secrets. `self.machines` has the others by name."""

    maxDiff = None
    has_ipv6 = False

    def setUp(self):
        self.create_network()
        self.machines = {}
        self.desk = Computer(self.start_container("desk", os.environ["DESK_IMAGE"], "--init"), "ops",
                             "cd; [ ! -d raftd-secrets ] || cd raftd-secrets; [ ! -e client.env ] || . ./client.env")

    def create_network(self):
        """Takes a random subnet, since other tests use the engine at the same time."""
        for _ in range(20):
            number = random.randrange(256)
            self.subnet, self.subnet6 = ipaddress.ip_network(f"10.213.{number}.0/24"), ipaddress.ip_network(f"fd00:213:{number}::/64")
            options = ["--subnet", str(self.subnet), *(["--ipv6", "--subnet", str(self.subnet6)] if self.has_ipv6 else [])]
            done = subprocess.run(["docker", "network", "create", "--internal", *options, f"raftd-test-{os.getpid()}-{number}"],
                                  capture_output=True, text=True, check=False)
            if done.returncode == 0:
                self.network = done.stdout.strip()
                self.addCleanup(docker, "network", "rm", self.network)
                return
        self.fail(done.stderr)

    def get_address(self, host, subnet=None):
        return str((subnet or self.subnet)[10 + ALL_HOSTS.index(host)])

    def resolve(self, name: str, host: str) -> str:
        """Returns the address that the name has on the host."""
        return self.get_address(name)

    def start_container(self, host, image, *options):
        names = [f"--add-host={name}:{self.resolve(name, host)}" for name in ALL_HOSTS]
        addresses = ["--ip", self.get_address(host), *(["--ip6", self.get_address(host, self.subnet6)] if self.has_ipv6 else [])]
        container = docker("run", "--detach", "--pull", "never", "--hostname", host, "--network", self.network, *addresses, *names, *options, image)
        self.addCleanup(docker, "rm", "--force", container)
        return container

    def add_machines(self, *hosts):
        """Boots machines that have raftd, and no bundle. Returns them."""
        for host in hosts:
            self.machines[host] = Machine(self.start_container(host, os.environ["MACHINE_IMAGE"], *SYSTEMD_OPTIONS))
        for host in hosts:
            self.machines[host].wait_for_boot()
        return [self.machines[host] for host in hosts]

    def make_bundles(self, arguments=" ".join(HOSTS)):
        self.desk.run(f"mkdir -p ~/raftd-secrets; cd ~/raftd-secrets; raftd-bundle {arguments}")

    def install(self, *hosts):
        return self.desk.run(f"for host in {' '.join(hosts)}; do ssh $host sudo raftd-node install - <$host.bundle; done")

    def follow(self, page, heading, word="", computer=None):
        """Runs the block of a guide's section that has the word. Returns its output."""
        block = manual.find_block(manual.page(f"docs/{page}.md", heading), word)
        return (computer or self.desk).run(block, reply="yes" if re.search("ssh -t|raftd-node recover", block) else None)

    def list_pids(self):
        return [self.machines[host].get_pid() for host in HOSTS]

    def wait_for_certificates(self):
        """Waits until each node presents the certificate of its bundle in the folder."""
        for host in HOSTS:
            serial = self.desk.run(f"tar -xOf {host}.bundle node.pem | openssl x509 -noout -serial")
            self.wait_for_output(self.desk, f"openssl s_client {host}:8001 2>/dev/null | openssl x509 -noout -serial", serial)

    def change_authority(self, step):
        """Takes a step of the guide. Returns its output."""
        block = manual.find_block(manual.page("docs/tls.md", "Rotate the certificate authority (CA)"), "")
        output = self.desk.run(block.replace("=1", f"={step}"))
        self.wait_for_certificates()
        return output

    def prepare_machines(self):
        """Returns three machines that have their bundles, and wait."""
        machines = self.add_machines(*HOSTS)
        self.make_bundles()
        self.install(*HOSTS)
        return machines

    def create_cluster(self):
        """Returns the machines of a new cluster, and starts `self.writer`."""
        machines = self.prepare_machines()
        machines[0].run("raftd-node create")
        self.writer = Writer(self.desk)
        return machines

    def list_voters(self):
        """Returns {ID: URL}."""
        rows = [line.split() for line in self.desk.attempt("raftctl members").output.splitlines()]
        return {int(row[0]): row[2] for row in rows if row[1:2] == ["voter"]}

    def wait_for_health(self, *hosts):
        """Waits until exactly these machines are voters, and ready."""
        urls = [f"https://{host}:8001" for host in hosts or HOSTS]
        wait_for(lambda: sorted(self.list_voters().values()) == sorted(urls), f"the voters are {urls}", 60)
        wait_for(lambda: self.desk.succeeds("\n".join(f"raftd health --ready {url}" for url in urls)), "all voters are ready", 60)

    def wait_for_success(self, computer: Computer, commands: str) -> None:
        def succeed() -> bool:
            result = computer.attempt(commands)
            if result.status != 0:
                raise ValueError(result.output)  # wait_for reports the last one.
            return True
        wait_for(succeed, f"{commands} succeeds", 60)

    def wait_for_output(self, computer, commands, text):
        """Returns the commands' first output that contains the text, even within an error message."""
        def find_text():
            output = computer.attempt(commands).output
            if text not in output:
                raise ValueError(output)  # wait_for reports the last one.
            return output
        return wait_for(find_text, f"{commands} prints {text}", 60)

    def assert_nothing_lost(self):
        self.assertEqual(self.writer.find_lost(), set())

    def assert_refuses(self, machine, commands, pattern, **options):
        """The commands exit with 1, print the pattern, and change nothing on the machine."""
        before = machine.get_fingerprint()
        result = machine.attempt(commands, **options)
        self.assertRegex(result.output, f"(?s){pattern}")
        self.assertEqual(result.status, 1, result.output)
        self.assertEqual(machine.get_fingerprint(), before)
