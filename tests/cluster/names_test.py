"""Members with names: what people read and type, and a member whose machine has a new address."""

import os
import re
import unittest

from harness import RAFTD, free_ports, wait_for
from kubeadm import KubeadmTest, encode, run

RAFTCTL = os.path.join(os.path.dirname(RAFTD), "raftctl")


class NamesTest(KubeadmTest):
    def ctl(self, member, *arguments, code=0):
        ran = run(RAFTCTL, "--endpoints", member.client_url, "--tls-ca", self.authority.file, "--tls-cert", self.client_certificate[0],
                  "--tls-key", self.client_certificate[1], *arguments)
        self.assertEqual(ran.returncode, code, ran.stderr)
        return ran.stdout + ran.stderr

    def find(self, member, code):
        return next((finding for finding in member.ask("GET", "/v1/doctor").json()["findings"] if finding["code"] == code), None)

    def put(self, member):
        wait_for(lambda: member.ask("POST", "/v3/kv/put", {"key": encode("a")}).status == 200, f"{member.name} serves")

    def test_names_and_hexadecimal_ids(self):
        first, second, third = self.start_cluster([self.create_member(number) for number in (2, 3, 4)])
        ids = {member.name: member.status()["id"] for member in self.nodes}
        wait_for(lambda: len(first.ask("GET", "/v1/cluster").json().get("names", ())) == 3, "all members have their names")
        for command in ("status", "members"):
            self.assertRegex(self.ctl(first, command), rf"URL +NAME\n(.*\n)*{ids['cp3']} .* cp3\b")
        for word, name in (("cp2", "cp2"), (str(ids["cp3"]), "cp3"), (f"{ids['cp4']:x}", "cp4")):
            self.assertRegex(self.ctl(first, "transfer", word), rf"^node {name} leads in term")
        self.assertIn("no member has the name or ID 'cp9'", self.ctl(first, "members", "remove", "cp9", code=2))
        self.assertIn("node cp3 is a voter already", self.ctl(first, "members", "promote", "cp3"))
        self.assertEqual(first.ask("POST", "/v1/leader/transfer", {"to": "cp4"}).json()["leader"], ids["cp4"])
        self.assertTrue(first.ask("POST", "/v1/members/cp3/promote").json()["unchanged"])
        self.assertEqual(first.ask("POST", "/v1/members/cp3/snapshot").status, 200)
        self.assertEqual([member.status()["snapshot"] is not None for member in (first, second)], [False, True])
        self.assertIn("GET /v1/members lists", first.ask("POST", "/v1/leader/transfer", {"to": "cp9"}).json()["detail"])
        self.assertIn("no member has this name", first.ask("DELETE", "/v1/members/cp").json()["detail"])
        wait_for(lambda: f"leader={ids['cp4']} name=cp4" in first.log(), "the log names the leader")

        third.kill()
        self.put(first)
        self.assertRegex(self.ctl(first, "status"), r"^node cp[23] leads")
        self.assertRegex(self.ctl(first, "failover"), r"^node cp4 fell silent.*; node cp[23] led(.*\n)+.* cp[23] +leads")
        doctor = self.ctl(first, "doctor", code=1)
        self.assertIn("as seen from node cp2,", doctor)
        self.assertIn("node cp4 does not respond", doctor)
        self.assertNotRegex(doctor, r"systemctl|docker|node \d")
        wait_for(lambda: f"node cp4 ({third.peer_url}) does not respond" in first.log() + second.log(), "the log names the member")
        self.assertNotIn("cp4", self.ctl(first, "members", "remove", "cp4"))
        self.assertRegex(run(RAFTD, "inspect", "--data-dir", third.directory).stdout, r"node cp2, voter")
        self.assertRegex(run(RAFTD, "recover", "--data-dir", third.directory).stdout, r"lost node cp2, voter")

    def test_member_with_a_new_address_serves_and_the_doctor_has_the_command(self):
        first, second, moved = self.start_cluster([self.create_member(number) for number in (2, 3, 4)])
        self.put(moved)
        number = moved.status()["id"]
        moved.kill()
        url = f"https://{moved.host}:{free_ports(1)[0]}"
        moved.flags.update({"listen-peer-urls": url, "initial-advertise-peer-urls": url,
                            "initial-cluster": moved.flags["initial-cluster"].replace(moved.peer_url, url)})
        moved.start()
        self.put(moved)
        command = rf"etcdctl --endpoints \S+ member update {number:x} --peer-urls {re.escape(url)}\s"
        for member in (first, moved):
            self.assertRegex(wait_for(lambda member=member: self.find(member, "member_moved"), "the doctor finds the move")["command"], command)
        wait_for(lambda: re.search(command, moved.log()), "the log has the command")
        wait_for(lambda: moved.ask("POST", "/v1/leader/transfer", {"to": number}).status == 200, "the moved member leads")
        self.put(first)
        self.put(second)
        self.assertEqual(first.ask("POST", "/v3/cluster/member/update", {"ID": str(number), "peerURLs": [url]}).status, 200)
        wait_for(lambda: not any(self.find(first, code) for code in ("member_moved", "member_silent")), "the doctor finds the member")

    def test_all_members_move_at_once(self):
        members = self.start_cluster([self.create_member(number) for number in (2, 3, 4)])
        for member in members:
            self.put(member)
        urls = {member.name: f"https://{member.host}:{port}" for member, port in zip(members, free_ports(3))}
        for member in members:
            member.kill()
            member.flags.update({"listen-peer-urls": urls[member.name], "initial-advertise-peer-urls": urls[member.name],
                                 "initial-cluster": ",".join(f"{name}={url}" for name, url in urls.items())})
        for member in members:
            member.start()
        for member in members:
            self.put(member)
        for member in members:
            update = {"ID": str(member.status()["id"]), "peerURLs": [urls[member.name]]}
            wait_for(lambda update=update: members[0].ask("POST", "/v3/cluster/member/update", update).status == 200, "the URL is updated")
        for member in members:
            self.put(member)


if __name__ == "__main__":
    unittest.main()
