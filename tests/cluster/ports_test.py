"""Separate ports for clients, peers and metrics, with etcd's options and certificates."""

import os
import re
import ssl
import unittest

from credentials import context_with
from harness import RAFTD, has_ipv6, wait_for
from kubeadm import RSA, Authority, KubeadmTest, encode, request, run
from permissions.transports import Http1, Http2

ADMIN_TOKEN = "admin-0123456789abcdef"


class HandshakeTest(KubeadmTest):
    def statuses(self, port, certificate, path="/version", trusted=None):
        """Returns the statuses by HTTP/1 and HTTP/2, with TLS 1.2 and 1.3. A connection without a response has the status 0."""
        found = set()
        for client, alpn in ((Http1, "http/1.1"), (Http2, "h2")):
            for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
                context = (trusted or self.authority).context(certificate, alpn)
                context.minimum_version = context.maximum_version = version
                try:
                    connection = client(port, context)
                except (ssl.SSLError, ConnectionError):
                    found.add(0)
                    continue
                with connection.socket:
                    exchange = connection.start("GET", path, [], b"")
                    exchange.wait()
                    found.add(exchange.status())
        return found

    def negotiate(self, member, ciphers="DEFAULT", version=ssl.TLSVersion.TLSv1_2):
        """Returns the cipher suite of a handshake, or None if it fails."""
        context = self.authority.context(self.client_certificate)
        context.minimum_version = context.maximum_version = version
        context.set_ciphers(ciphers)
        try:
            with Http1(member.port, context).socket as connection:
                return connection.cipher()[0]
        except (ssl.SSLError, ConnectionError):
            return None

    def test_static_pod_starts_with_rsa_keys_and_admits_only_certificates_of_its_authority(self):
        member, = self.start_cluster([self.create_member(1, key=RSA)])
        for path in ("/livez", "/readyz", "/health?serializable=true", "/metrics"):
            self.assertEqual(member.probe(path).status, 200, path)
        self.assertEqual(member.ask("POST", "/v3/kv/put", {"key": encode("a")}).status, 200)
        self.assertEqual(member.ask("POST", "/v1/snapshot").status, 200)
        self.assertIn(b"<html", member.ask("GET", "/").body)
        self.assertEqual(self.statuses(member.port, self.client_certificate), {200})
        stranger = Authority(self.directory, "other").issue("stranger", "stranger", member.sans)
        for port in (member.port, member.peer_port):
            self.assertEqual(self.statuses(port, None), {0})
            self.assertEqual(self.statuses(port, stranger), {0})
        self.assertIn("no certificate was presented", member.log())
        self.assertIn('is not signed by an authority in this port\'s trusted-ca-file; its names: "stranger"', member.log())
        for alpn in ("http/1.1", "h2"):  # The alert reaches a client that goes on sending.
            with Http1(member.port, self.authority.context(alpn=alpn)).socket as connection:
                connection.sendall(bytes(1 << 20))
                self.assertRaisesRegex(ssl.SSLError, "certificate required", connection.recv, 1)

        self.assertEqual(self.statuses(member.peer_port, member.peer_certificate, "/raft/v1/status"), {200})
        for certificate in (self.client_certificate, self.authority.issue("elsewhere", "127.0.0.1", ["DNS:elsewhere", "IP:127.0.0.9"])):
            self.assertEqual(self.statuses(member.peer_port, certificate, "/raft/v1/status"), {403})
        self.assertEqual(member.status()["open_urls"], [])

    def test_ports_have_their_own_authorities_and_rules(self):
        self.peer_authority = Authority(self.directory, "peers")
        member = self.create_member(1)
        revoked = self.authority.issue("revoked", "revoked")
        # As in etcd, an authority without client-cert-auth makes certificates mandatory too.
        self.start_cluster([member], client_cert_auth=None, client_crl_file=self.authority.revoke(revoked), peer_cert_allowed_cn=member.name)
        self.assertEqual(self.statuses(member.port, self.client_certificate), {200})
        for certificate in (None, revoked, member.peer_certificate):
            self.assertEqual(self.statuses(member.port, certificate), {0}, certificate)
        other_name = self.peer_authority.issue("other", "other", member.sans)
        for certificate, status in ((member.peer_certificate, 200), (member.server_certificate, 0), (other_name, 0)):
            self.assertEqual(self.statuses(member.peer_port, certificate, "/raft/v1/status", self.peer_authority), {status}, certificate)

        later = self.authority.issue("later", "later")
        self.assertEqual(self.statuses(member.port, later), {200})
        self.authority.revoke(later)
        self.peer_authority.issue(f"{member.name}-peer", member.name, member.sans, days=100)
        expires = member.status()["certificate_expires"]
        self.authority.issue(f"{member.name}-server", member.name, member.sans, days=1)
        wait_for(lambda: self.statuses(member.port, later) == {0}, "the list of revoked certificates is reloaded")
        wait_for(lambda: member.status()["certificate_expires"] < expires, "the server's certificate is reloaded")
        wait_for(lambda: f"certificates read again from {member.peer_certificate[0]}" in member.log(), "the peer's certificate is reloaded")

    def test_versions_cipher_suites_and_allowed_host(self):
        member = self.create_member(1)
        self.client_certificate = self.authority.issue("allowed", "a", ["DNS:*.clients.test"])
        suites = ("TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,"
                  "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256")
        self.start_cluster([member], cipher_suites=suites, tls_max_version="TLS1.2", client_cert_allowed_hostname="a.clients.test")
        self.assertEqual(self.negotiate(member), "ECDHE-ECDSA-AES256-GCM-SHA384")  # The first strong one.
        for suite in ("ECDHE-ECDSA-AES128-SHA", "ECDHE-ECDSA-CHACHA20-POLY1305"):
            self.assertEqual(self.negotiate(member, suite), suite)
        self.assertIsNone(self.negotiate(member, "ECDHE-ECDSA-AES128-GCM-SHA256"))
        self.assertIsNone(self.negotiate(member, version=ssl.TLSVersion.TLSv1_3))
        self.assertEqual(self.statuses(member.port, self.authority.issue("by-name", "a.clients.test", ["IP:127.0.0.9"])), {0})
        member.kill()
        self.start_cluster([member], cipher_suites=None, tls_max_version=None, tls_min_version="TLS1.3")
        self.assertIsNone(self.negotiate(member))
        self.assertIsNotNone(self.negotiate(member, version=ssl.TLSVersion.TLSv1_3))

    def test_settings_that_cannot_be_followed_stop_the_start(self):
        member = self.create_member(1)
        flags = member.flags
        for change, message in (({"cipher-suites": "TLS_NONSENSE"}, "'TLS_NONSENSE' is not a cipher suite"),
                                ({"cipher-suites": "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA"}, "none of them fits the key"),
                                ({"trusted-ca-file": None}, "--client-cert-auth needs --trusted-ca-file"),
                                ({"peer-trusted-ca-file": None, "peer-client-cert-auth": None, "peer-cert-allowed-cn": "a"},
                                 "need --peer-trusted-ca-file"),
                                ({"peer-cert-file": None, "peer-key-file": None}, "needs --peer-cert-file"),
                                ({"peer-crl-file": self.authority.file}, "holds no list of revoked certificates")):
            member.flags = {**flags, **change}
            self.assertEqual(member.start().wait_exit(), 1, change)
            self.assertIn(message, member.log())


class OpenPortsTest(KubeadmTest):
    def start_plain(self, client_urls):
        member = self.create_member(1)
        member.peer_url = f"http://localhost:{member.peer_port}"
        self.start_cluster([member], listen_client_urls=client_urls.format(member.port), listen_peer_urls="http://localhost:0",
                           initial_advertise_peer_urls=member.peer_url, advertise_client_urls=f"{member.client_url},http://second.test:2379")
        return member, int(re.findall(r"serving clients on http://\S+:(\d+)", member.log())[-1])

    def test_programs_may_send_any_host_but_pages_may_not(self):
        member, port = self.start_plain("https://127.0.0.1:{},http://0.0.0.0:0")

        def status(method, path, **headers):
            fields = {"Host": "etcd:2379", **{name.replace("_", "-"): value for name, value in headers.items()}}
            return request("127.0.0.1", port, None, method, path, {"key": encode("a")} if method == "POST" else None, fields).status
        self.assertEqual([status("POST", "/v3/kv/range"), status("GET", "/v1/log"), status("GET", "/metrics")], [200] * 3)
        self.assertEqual(status("POST", "/v3/kv/range", Accept_Language="*"), 200)  # As Node's fetch sends it.
        self.assertEqual(status("POST", "/v3/kv/range", Origin="http://etcd:2379"), 400)
        self.assertEqual(status("GET", "/v1/log", Accept_Language="en"), 421)
        self.assertEqual(status("GET", "/v1/log", Accept_Language="*"), 421)  # A page can set this header.
        self.assertEqual(status("GET", "/metrics", Accept_Language="*", Sec_Fetch_Mode="cors"), 200)
        self.assertEqual(status("GET", "/metrics", Accept_Language="*", Sec_Fetch_Mode="cors", Sec_Fetch_Site="same-origin"), 421)
        self.assertIn(b"--cors allows", member.ask("GET", "/v1/log", None, {"Origin": "http://elsewhere.test"}).body)
        self.assertEqual(status("POST", "/v3/kv/range", Host=f"127.0.0.1:{port}", Origin="http://elsewhere.test"), 403)
        self.assertEqual(status("POST", "/v3/kv/range", Host=f"127.0.0.1:{port}", Origin=f"http://127.0.0.1:{port}"), 200)
        self.assertEqual(member.ask("POST", "/v3/kv/range", {"key": encode("a")}, {"Origin": member.client_url}).status, 200)
        wait_for(lambda: status("GET", "/v1/log", Host="second.test:2379", Accept_Language="en") == 200, "every advertised host is known")
        if has_ipv6():
            self.assertEqual(request("::1", port, None, "GET", "/version").status, 200)

        self.assertEqual(re.findall(r"(\S+) is open: ", member.log()), [f"http://0.0.0.0:{port}"])
        doctor = run(RAFTD, "doctor", "--json", RAFTD_DATA_DIR=member.directory)
        self.assertIn(f"open without a token or certificate: http://0.0.0.0:{port}", doctor.stdout, doctor.stderr)

    def test_tokens_protect_all_but_the_metrics_port(self):
        self.peer_authority = Authority(self.directory, "peers")
        member = self.create_member(1)
        member.environment["RAFTD_TOKEN_FILE"] = os.path.join(self.directory, "tokens")
        with open(member.environment["RAFTD_TOKEN_FILE"], "w", encoding="ascii") as file:
            file.write(f"admin {ADMIN_TOKEN}\npeer peer-0123456789abcdef\n")
        self.start_cluster([member])
        self.assertEqual(member.probe("/metrics").status, 200)
        rebound = {"Host": "other.example", "Accept-Language": "en", "Authorization": "Bearer raftd_" + "0" * 64}  # As a page of another site.
        self.assertEqual(request("127.0.0.1", member.metrics_port, None, "GET", "/metrics", headers=rebound).status, 421)
        self.assertEqual(member.ask("GET", "/metrics").status, 401)
        self.assertEqual(member.ask("GET", "/metrics", headers={"Authorization": f"Bearer {ADMIN_TOKEN}"}).status, 200)
        connection = Http2(member.peer_port, self.peer_authority.context(member.peer_certificate, "h2"))
        with connection.socket:
            for headers, status in (([], 401), ([("authorization", "Bearer peer-0123456789abcdef")], 200)):
                exchange = connection.start("GET", "/raft/v1/status", headers, b"")
                exchange.wait()
                self.assertEqual(exchange.status(), status)


class ProtocolTest(KubeadmTest):
    """A TLS client offers both protocols."""

    MINIO = HTTPX = ["http/1.1", "h2"]
    CURL = ["h2", "http/1.1"]

    @staticmethod
    def offer(protocols, context):
        context.set_alpn_protocols(protocols)
        return context

    def connect(self, kind, port, context):
        connection = kind(port, context)
        self.addCleanup(connection.socket.close)
        return connection

    def fetch_status(self, connection, path):
        exchange = connection.start("GET", path, [], b"")
        exchange.wait()
        return exchange.status()

    def send_preface(self, port, context):
        """Speaks HTTP/2 whatever the node has selected, and returns the start of the response."""
        connection = self.connect(Http1, port, context).socket
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        return connection.recv(12)

    def test_etcds_options_select_http_2_for_clients_that_list_it_last_once_one_has_needed_it(self):
        member, = self.start_cluster([self.create_member(1)])
        context = self.authority.context(self.client_certificate)
        httpx = self.connect(Http1, member.port, self.offer(self.HTTPX, context))
        self.assertNotEqual(httpx.socket.selected_alpn_protocol(), "h2")
        self.assertEqual(self.fetch_status(httpx, "/readyz"), 200)
        self.assertNotIn("--prefer-http2", member.log())

        self.assertEqual(self.send_preface(member.port, self.offer(self.MINIO, context)), b"HTTP/1.1 505")
        wait_for(lambda: "start the nodes with --prefer-http2" in member.log(), "the log names the option")
        peer = self.connect(Http1, member.peer_port, self.offer(self.MINIO, self.authority.context(member.peer_certificate)))
        self.assertNotEqual(peer.socket.selected_alpn_protocol(), "h2")
        minio = self.connect(Http2, member.port, self.offer(self.MINIO, context))
        self.assertEqual(minio.socket.selected_alpn_protocol(), "h2")
        self.assertEqual(self.fetch_status(minio, "/readyz"), 200)
        curl = self.connect(Http1, member.port, self.offer(self.CURL, context))
        self.assertNotEqual(curl.socket.selected_alpn_protocol(), "h2")
        self.assertEqual(self.fetch_status(curl, "/readyz"), 200)

    def test_own_options_select_http_1_and_name_the_option_in_a_hint(self):
        cluster = self.cluster(1, tls=True, extra=["--machine", "etcd"]).start()
        node, context = cluster.nodes[0], self.offer(self.MINIO, context_with(cluster.certificates))

        def list_severities():
            return [found["severity"] for found in node.ask("GET", "/v1/doctor").json()["findings"] if "--prefer-http2" in str(found)]
        self.assertEqual(self.fetch_status(self.connect(Http1, node.port, context), "/healthz"), 200)
        self.assertEqual(list_severities(), [])
        self.assertEqual(self.send_preface(node.port, context), b"HTTP/1.1 505")
        wait_for(lambda: "start the nodes with --prefer-http2" in node.log(), "the log names the option")
        self.assertEqual(list_severities(), ["hint"])
        self.assertNotEqual(self.connect(Http1, node.port, context).socket.selected_alpn_protocol(), "h2")


if __name__ == "__main__":
    unittest.main()
