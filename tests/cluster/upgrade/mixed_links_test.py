"""Clusters of this version and the previous release replicate under either leader: with TLS, and through nginx and HAProxy."""

import os
import pathlib
import shutil
import socket
import subprocess
import unittest

from harness import ClusterTest, free_ports, wait_for
from versions import PREVIOUS

# It closes connections often, so that the leader has to replace them.
NGINX = """daemon off; master_process off; pid {folder}/nginx.pid; events {{}}
http {{ log_format agents '$uri $http_user_agent'; access_log {folder}/agents agents;
client_body_temp_path {folder}/t; proxy_temp_path {folder}/t; fastcgi_temp_path {folder}/t;
uwsgi_temp_path {folder}/t; scgi_temp_path {folder}/t; client_max_body_size 0; keepalive_requests 20; {servers} }}"""
NGINX_SERVER = "server {{ listen 127.0.0.1:{port} {listen} location / {{ proxy_pass {scheme}://127.0.0.1:{target}; proxy_http_version 1.1; {to} }} }}"
HAPROXY = "global\n maxconn 200\ndefaults\n mode {mode}\n timeout connect 20s\n timeout client 60s\n timeout server 60s\n{servers}"
HAPROXY_SERVER = "listen p{port}\n bind 127.0.0.1:{port} {listen}\n server node 127.0.0.1:{target} {to}\n"


def join_certificate(cluster):
    """Returns a file with a certificate and its key, for a proxy that ends TLS."""
    path = pathlib.Path(cluster.directory, "proxy.pem")
    path.write_bytes(b"".join(pathlib.Path(cluster.certificates, f"node1.{part}").read_bytes() for part in ("pem", "key")))
    return path


class MixedLinksTest(ClusterTest):
    def create_cluster(self, tls=False, etcd=False):
        """Returns a cluster whose nodes call each other at the ports of a proxy, and the node's port for each of these."""
        ports = free_ports(3)
        urls = [f"{'https' if tls else 'http'}://127.0.0.1:{port}" for port in ports]
        # On a busy host, the proxy's one process can take over a second for the handshakes of all links.
        cluster = self.cluster(tls=tls, etcd=etcd, urls=lambda _: urls, election="4s")
        if etcd:
            for member, url in zip(cluster.nodes, urls):
                member.peer_url = member.flags["initial-advertise-peer-urls"] = url
            for member in cluster.nodes:
                member.list_members(cluster.nodes)
        return cluster, {port: node.peer_port if etcd else node.port for port, node in zip(ports, cluster.nodes)}

    def start_proxy(self, cluster, routes, text, program, *options):
        program = shutil.which(program, path=os.environ["PATH"] + ":/usr/sbin") or self.skipTest(f"needs {program}")
        path = pathlib.Path(cluster.directory, "proxy.conf")
        path.write_text(text, encoding="ascii")
        process = subprocess.Popen([program, *options, path], stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        for port in routes:
            wait_for(lambda: socket.create_connection(("127.0.0.1", port)).close() is None, "the proxy listens")

    def start_nginx(self, cluster, routes, scheme="http", listen=";", to=""):
        servers = "\n".join(NGINX_SERVER.format(port=port, target=target, scheme=scheme, listen=listen, to=to) for port, target in routes.items())
        self.start_proxy(cluster, routes, NGINX.format(folder=cluster.directory, servers=servers), "nginx", "-e", "stderr", "-c")

    def start_haproxy(self, cluster, routes, mode="http", listen="", to=""):
        servers = "".join(HAPROXY_SERVER.format(port=port, target=target, listen=listen, to=to) for port, target in routes.items())
        self.start_proxy(cluster, routes, HAPROXY.format(mode=mode, servers=servers), "haproxy", "-db", "-f")

    def check_either_leader(self, cluster):
        earlier, current, _ = cluster.nodes
        earlier.program = PREVIOUS
        cluster.start()
        for leader in earlier, current:
            transfer = f'{{"to":{leader.status()["id"]}}}'
            wait_for(lambda: cluster.leader() is leader or not leader.ask("POST", "/v1/leader/transfer", transfer), "the node leads")
            term = leader.status()["term"]
            values = {f"key{i}": f"{leader.number}-{i}." * (50000 if i % 10 == 9 else 1) for i in range(30)}
            for i, (key, value) in enumerate(values.items()):
                self.assertEqual(cluster.nodes[i % 3].ask("PUT", f"/v1/kv/{key}", value).status, 200)
            cluster.wait_equal()
            for node in cluster.nodes:
                for key in "key0", "key28", "key29":
                    self.assertEqual(node.ask("GET", f"/v1/kv/{key}?consistency=stale").body.decode(), values[key])
            self.assertEqual(leader.status()["term"], term)

    def test_tls(self):
        self.check_either_leader(self.cluster(tls=True))

    def test_tls_with_etcds_options(self):
        self.check_either_leader(self.cluster(tls=True, etcd=True))

    def test_nginx(self):
        cluster, routes = self.create_cluster()
        self.start_nginx(cluster, routes)
        self.check_either_leader(cluster)

    def test_nginx_that_ends_tls_and_offers_http2(self):
        cluster, routes = self.create_cluster(tls=True, etcd=True)
        both = join_certificate(cluster)
        self.start_nginx(cluster, routes, "https", f"ssl http2; ssl_certificate {both}; ssl_certificate_key {both};",
                         f"proxy_ssl_certificate {both}; proxy_ssl_certificate_key {both};")
        self.check_either_leader(cluster)
        # Only the connections for AppendEntries send no User-Agent, and libcurl would hide their failure.
        self.assertIn("append_entries -\n", pathlib.Path(cluster.directory, "agents").read_text(encoding="ascii"))

    def test_haproxy(self):
        cluster, routes = self.create_cluster()
        self.start_haproxy(cluster, routes)
        self.check_either_leader(cluster)

    def test_haproxy_that_passes_tls_through(self):
        cluster, routes = self.create_cluster(tls=True)
        self.start_haproxy(cluster, routes, "tcp")
        self.check_either_leader(cluster)

    def test_haproxy_that_ends_tls_and_offers_http2(self):
        cluster, routes = self.create_cluster(tls=True, etcd=True)
        both = join_certificate(cluster)
        self.start_haproxy(cluster, routes, listen=f"ssl crt {both} alpn h2,http/1.1", to=f"ssl crt {both} ca-file {cluster.certificates}/ca.pem")
        self.check_either_leader(cluster)


if __name__ == "__main__":
    unittest.main()
