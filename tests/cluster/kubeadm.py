"""Certificates like kubeadm's, and members that start with the command line of its static pod."""

import base64
import http.client
import itertools
import json
import os
import ssl
import subprocess

import harness
from harness import Answer, ClusterTest, free_ports, wait_for

ECDSA = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-pkeyopt", "ec_param_enc:named_curve"]
RSA = ["-newkey", "rsa:2048"]


def run(*command, **environment):
    return subprocess.run(command, capture_output=True, text=True, timeout=60, env={**os.environ, **environment}, check=False)


def encode(text):
    return base64.b64encode(text.encode()).decode()


def openssl(*arguments):
    subprocess.run(["openssl", *arguments], check=True, capture_output=True)


class Authority:
    """A certificate authority. The files of the certificate NAME are NAME.crt and NAME.key."""

    def __init__(self, directory, name="etcd-ca"):
        self.directory = os.path.join(directory, name)
        os.mkdir(self.directory)
        self.file = self.path("ca.crt")
        self.serials = itertools.count(16)
        openssl("req", "-x509", *ECDSA, "-nodes", "-subj", f"/CN={name}", "-days", "3650",
                "-keyout", self.path("ca.key"), "-out", self.file)

    def path(self, name):
        return os.path.join(self.directory, name)

    def issue(self, name, common_name, sans=(), key=ECDSA, days=365):
        """Returns the paths of the certificate and its key. A certificate without SANs is only for clients."""
        files = self.path(f"{name}.crt"), self.path(f"{name}.key")
        extensions = ["basicConstraints=critical,CA:FALSE", "keyUsage=critical,digitalSignature,keyEncipherment",
                      "extendedKeyUsage=" + ("serverAuth,clientAuth" if sans else "clientAuth")]
        extensions += ["subjectAltName=" + ",".join(sans)] if sans else []
        openssl("req", "-x509", *key, "-nodes", "-subj", f"/CN={common_name}", "-CA", self.file, "-CAkey", self.path("ca.key"),
                "-set_serial", str(next(self.serials)), "-days", str(days), "-out", files[0], "-keyout", files[1],
                *(word for extension in extensions for word in ("-addext", extension)))
        return files

    def revoke(self, certificate):
        """Adds a certificate to the list of revoked ones. Returns the path of that list."""
        with open(self.path("index"), "a", encoding="ascii"), open(self.path("ca.conf"), "w", encoding="ascii") as file:
            file.write(f"[ca]\ndefault_ca=a\n[a]\ndatabase={self.path('index')}\ndefault_md=sha256\ndefault_crl_days=1\nunique_subject=no\n")
        signer = ["ca", "-config", self.path("ca.conf"), "-cert", self.file, "-keyfile", self.path("ca.key")]
        openssl(*signer, "-revoke", certificate[0])
        openssl(*signer, "-gencrl", "-out", self.path("new.crl"))
        os.replace(self.path("new.crl"), self.path("revoked.crl"))
        return self.path("revoked.crl")

    def context(self, certificate=None, alpn=None):
        """Returns the TLS context of a client that trusts this authority."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.file)
        if certificate:
            context.load_cert_chain(*certificate)
        if alpn:
            context.set_alpn_protocols([alpn])
        return context


def request(host, port, context, method, path, body=None, headers=None):
    """Sends one request on a connection of its own; without TLS if `context` is None."""
    connection = http.client.HTTPSConnection(host, port, timeout=20, context=context) if context else http.client.HTTPConnection(host, port, 20)
    try:
        connection.request(method, path, None if body is None else json.dumps(body), headers or {})
        return Answer(connection.getresponse())
    finally:
        connection.close()


class Member(harness.Member):
    """A member on the address 127.0.0.NUMBER, with kubeadm's flags."""

    def __init__(self, number, directory, authority, peer_authority, client_certificate, key=ECDSA):
        name, host = f"cp{number}", f"127.0.0.{number}"
        super().__init__(number, name, os.path.join(directory, name), host=host, scheme="https")
        self.metrics_port, = free_ports(1)
        self.sans = [f"DNS:{self.name}", "DNS:localhost", f"IP:{host}", "IP:127.0.0.1", "IP:::1"]
        self.server_certificate = authority.issue(f"{self.name}-server", self.name, self.sans, key)
        self.peer_certificate = peer_authority.issue(f"{self.name}-peer", self.name, self.sans, key)
        self.context = authority.context(client_certificate)
        self.use_tls(*self.server_certificate, peer_authority.file)
        self.flags.update({
            "client-cert-auth": "true", "feature-gates": "InitialCorruptCheck=true",
            "listen-client-urls": ",".join(dict.fromkeys([f"https://127.0.0.1:{self.port}", self.client_url])),
            "listen-metrics-urls": f"http://127.0.0.1:{self.metrics_port}", "peer-cert-file": self.peer_certificate[0],
            "peer-client-cert-auth": "true", "peer-key-file": self.peer_certificate[1], "snapshot-count": "10000",
            "trusted-ca-file": authority.file, "watch-progress-notify-interval": "5s"})

    def ask(self, method, path, body=None, headers=None, timeout=None):
        return request(self.host, self.port, self.context, method, path, body, headers or self.headers)

    def probe(self, path):
        return request("127.0.0.1", self.metrics_port, None, "GET", path)

    def ready(self):
        return self.probe("/readyz").status == 200


class KubeadmTest(ClusterTest):
    """A test with one authority for servers, peers and clients."""

    def setUp(self):
        self.control_plane = self.cluster(0)
        self.directory, self.nodes = self.control_plane.directory, self.control_plane.nodes
        self.authority = self.peer_authority = Authority(self.directory)
        self.client_certificate = self.authority.issue("apiserver-etcd-client", "kube-apiserver-etcd-client")

    def create_member(self, number, **options):
        return self.control_plane.add(Member(number, self.directory, self.authority, self.peer_authority, self.client_certificate, **options))

    def start_cluster(self, members, **flags):
        """Starts the members of a new cluster. The names of `flags` have underscores for dashes."""
        for member in members:
            member.list_members(members)
            member.flags.update({name.replace("_", "-"): value for name, value in flags.items()})
            member.start()
        for member in members:
            wait_for(member.ready, f"{member.name} is ready")
        return members
