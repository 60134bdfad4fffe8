"""The kinds of certificates and files that scripts and tools make, and whether a member with etcd's options takes them.

certificate_kinds_test.py tries some of them, and tests/etcd/certificates_test.py tries all, also on etcd."""

import collections
import itertools
import pathlib
import shutil
import socket
import ssl
import subprocess

from harness import RAFTD, etcd_flags, initial_cluster, wait_for
from kubeadm import ECDSA, RSA, KubeadmTest

HOSTS = "IP:127.0.0.1"
LEAF = {"basicConstraints": "critical,CA:FALSE", "keyUsage": "critical,digitalSignature,keyEncipherment",
        "extendedKeyUsage": "serverAuth,clientAuth", "subjectAltName": HOSTS}
CA = {"basicConstraints": "critical,CA:TRUE", "keyUsage": "critical,keyCertSign,cRLSign"}
PAST = ["-startdate", "20200101000000Z", "-enddate", "20210101000000Z"]
FUTURE = ["-startdate", "20900101000000Z", "-enddate", "20910101000000Z"]
PSS = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"]
BAG = "Bag Attributes\n    friendlyName: member\n    localKeyID: 54 69 6D 65\nsubject=CN = member\n\n"
NO_IDS = {"subjectKeyIdentifier": "none", "authorityKeyIdentifier": "none"}

Issued = collections.namedtuple("Issued", "text key")  # Both in PEM.
Files = collections.namedtuple("Files", "text key trusted")  # The contents of cert-file, key-file and trusted-ca-file.


def openssl(*arguments, text=None):
    return subprocess.run(["openssl", *map(str, arguments)], input=text, check=True, capture_output=True, text=True).stdout


class Maker:
    """Issues certificates. An extension with the value None is left out."""

    def __init__(self, directory):
        self.directory = pathlib.Path(directory)
        self.numbers = itertools.count(1)
        self.root = self.authority()

    def write(self, text):
        path = self.directory / f"file{next(self.numbers)}"
        path.write_bytes(text.encode())
        return path

    def issue(self, issuer, extensions, name, key=ECDSA, options=(), dates=None):
        """`key` is a key, or the options for a new one. Without an issuer, the certificate signs itself."""
        key_file = self.write(key if isinstance(key, str) else "")
        request = ["req", "-new", "-config", "/dev/null", "-subj", f"/CN={name}",
                   *(["-key", key_file] if isinstance(key, str) else [*key, "-nodes", "-keyout", key_file]),
                   *(word for field, value in extensions.items() if value is not None for word in ("-addext", f"{field}={value}"))]
        if dates:  # Only this command takes dates in all versions of openssl.
            settings = f"[ca]\ndefault_ca=a\n[a]\ndatabase={self.write('')}\nrand_serial=yes\npolicy=b\ncopy_extensions=copy\n[b]\nCN=supplied\n"
            unsigned = self.write(openssl(*request))
            signer = ["-cert", self.write(issuer.text), "-keyfile", self.write(issuer.key)] if issuer else ["-selfsign", "-keyfile", key_file]
            text = openssl("ca", "-batch", "-notext", "-config", self.write(settings), "-outdir", self.directory,
                           "-md", "sha256", "-in", unsigned, *signer, *dates)
        else:
            signer = ["-CA", self.write(issuer.text), "-CAkey", self.write(issuer.key)] if issuer else []
            is_version_1 = not extensions and "-x509v1" in subprocess.getoutput("openssl req -help")
            text = openssl(*request, "-x509v1" if is_version_1 else "-x509", *signer, *options)
        return Issued(text, key_file.read_text())

    def authority(self, issuer=None, name="ca", key=ECDSA, options=(), dates=None, **extensions):
        return self.issue(issuer, {**CA, **extensions}, name, key, options, dates)

    def leaf(self, issuer=None, name="member", key=ECDSA, options=(), dates=None, **extensions):
        issuer = issuer or self.root
        return Files(*self.issue(issuer, {**LEAF, **extensions}, name, key, options, dates), issuer.text)

    def request(self):
        return openssl("req", "-new", "-key", self.write(self.root.key), "-subj", "/CN=a")

    def alone(self, **extensions):
        issued = self.issue(None, extensions, "member")
        return Files(*issued, issued.text)

    def chain(self, presented, trusted, **extensions):
        """The letters stand for the leaf, its issuer a, a's issuer b, the root, and an unrelated certificate x."""
        b = self.authority(self.root, "b", **extensions)
        a = self.authority(b, "a")
        leaf = self.leaf(a)
        texts = {"l": leaf.text, "a": a.text, "b": b.text, "r": self.root.text,
                 "x": self.authority(name="x", extendedKeyUsage="emailProtection").text}
        return Files("".join(texts[letter] for letter in presented), leaf.key, "".join(texts[letter] for letter in trusted))


def convert(files, **changes):
    return files._replace(**{field: change(getattr(files, field)) for field, change in changes.items()})


def convert_all(files, change):
    return Files(*map(change, files))


def traditional(key):
    return openssl("pkey", "-traditional", text=key)


def combine(files, order):
    both = "".join((files.text, files.key)[::order])
    return Files(both, both, files.trusted)


def trust(files, before="", after=""):
    return files._replace(trusted=before + files.trusted + after)


def trust_only_itself(files):
    return files._replace(trusted=files.text)


# The outcomes for the certificate of a client port, of a client, and of two members. None: raftd takes it. A text: raftd rejects it, and
# logs that text. The test's client does not verify the port's certificate.
Outcome = collections.namedtuple("Outcome", "server client peer", defaults=(None, None, None))
# `etcd_differs` has the roles in which etcd has the opposite outcome. api/etcd/README.md lists those that only etcd takes.
Kind = collections.namedtuple("Kind", "make raftd etcd_differs", defaults=(Outcome(), ()))


def rejected(text):
    return Outcome(None, text, text)


def unusable(text):
    return Outcome(text, SKIP, text)


SKIP = "not tried"
EMPTY_SAN = "a SAN is empty"
NO_SAN = "its certificate"
CONSTRAINED = "see its keyUsage, pathlen and nameConstraints"

KINDS = {
    "ordinary": Kind(lambda m: m.leaf()),
    "no key usages": Kind(lambda m: m.leaf(keyUsage=None, extendedKeyUsage=None, basicConstraints=None)),
    "key usage without signatures": Kind(lambda m: m.leaf(key=RSA, keyUsage="keyEncipherment,dataEncipherment"),
                                         Outcome(peer="lacks keyUsage digitalSignature"), ("peer",)),
    "any purpose": Kind(lambda m: m.leaf(extendedKeyUsage="anyExtendedKeyUsage")),
    "only for servers": Kind(lambda m: m.leaf(extendedKeyUsage="serverAuth"), rejected("lacks clientAuth")),
    "only for clients": Kind(lambda m: m.leaf(extendedKeyUsage="clientAuth"), Outcome(peer="lacks serverAuth")),
    "Netscape type of servers": Kind(lambda m: m.leaf(nsCertType="server", nsComment="generated")),
    "empty SAN": Kind(lambda m: m.leaf(subjectAltName="DER:30:08:82:00:87:04:7f:00:00:01"), Outcome(*[EMPTY_SAN] * 3), Outcome._fields),
    "odd SANs": Kind(lambda m: m.leaf(subjectAltName=f"DNS:a_b,DNS:*,DNS:a b,DNS:h:2379,DNS:10.0.0.1,email:a@b,URI:spiffe://a/b,RID:1.2.3,"
                                                     f"otherName:1.2.3;UTF8:a,{HOSTS},{HOSTS}")),
    "address as a DNS name": Kind(lambda m: m.leaf(subjectAltName="DNS:127.0.0.1"), Outcome(peer=NO_SAN)),
    "only a common name": Kind(lambda m: m.leaf(name="127.0.0.1", subjectAltName=None), Outcome(peer=NO_SAN)),
    "no subject": Kind(lambda m: m.leaf(name="", subjectAltName=f"critical,{HOSTS}")),
    "the authority's name": Kind(lambda m: m.leaf(name="ca")),
    "the authority's name, without key IDs": Kind(lambda m: m.leaf(name="ca", **NO_IDS)),
    "version 1": Kind(lambda m: Files(*m.issue(m.root, {}, "member"), m.root.text), Outcome(peer=NO_SAN)),
    "long serial": Kind(lambda m: m.leaf(options=["-set_serial", "0x" + "7f" * 32])),
    "serial 0": Kind(lambda m: m.leaf(options=["-set_serial", "0"])),
    "negative serial": Kind(lambda m: m.leaf(options=["-set_serial", "-5"])),
    "valid for 1,000 years": Kind(lambda m: m.leaf(options=["-days", "365000"])),
    "expired": Kind(lambda m: m.leaf(dates=PAST), rejected("has expired")),
    "not valid yet": Kind(lambda m: m.leaf(dates=FUTURE), rejected("is not valid yet")),
    "unknown extension": Kind(lambda m: m.leaf(**{"1.2.3.4": "ASN1:NULL"})),
    "unknown critical extension": Kind(lambda m: m.leaf(**{"1.2.3.4": "critical,ASN1:NULL"}), rejected("unknown critical extension")),
    "critical policy": Kind(lambda m: m.leaf(certificatePolicies="critical,1.2.3", extendedKeyUsage="critical,serverAuth,clientAuth")),

    "self-signed": Kind(lambda m: m.alone(**LEAF)),
    "self-signed, without constraints": Kind(lambda m: m.alone(subjectAltName=HOSTS)),
    "self-signed, as an authority": Kind(lambda m: m.alone(subjectAltName=HOSTS, basicConstraints="CA:TRUE")),
    "trusted without its issuer": Kind(lambda m: trust_only_itself(m.leaf())),
    "another authority": Kind(lambda m: m.leaf()._replace(trusted=m.authority(name="other").text), rejected("not signed by an authority")),
    "another authority of that name": Kind(lambda m: m.leaf(**NO_IDS)._replace(trusted=m.authority().text), rejected("authority of that name")),
    "two authorities of one name": Kind(lambda m: trust(m.leaf(), m.authority().text, m.authority().text)),
    "two authorities of one name, without key IDs": Kind(lambda m: trust(m.leaf(**NO_IDS), m.authority().text, m.authority().text),
                                                         Outcome(peer="authorityKeyIdentifier"), ("peer",)),
    "authority renewed with another key ID": Kind(
        lambda m: m.leaf()._replace(trusted=m.authority(key=m.root.key, subjectKeyIdentifier="01:02").text),
        rejected("not signed by an authority"), ("client", "peer")),
    "authority without key usage": Kind(lambda m: m.leaf(m.authority(keyUsage=None))),
    "authority that may not sign": Kind(lambda m: m.leaf(m.authority(keyUsage="digitalSignature")), rejected(CONSTRAINED)),
    "authority without constraints": Kind(lambda m: m.leaf(m.authority(basicConstraints=None)), rejected("lacks CA:TRUE")),
    "authority with CA:FALSE": Kind(lambda m: m.leaf(m.authority(basicConstraints="CA:FALSE")), rejected("lacks CA:TRUE")),
    "authority of version 1": Kind(lambda m: m.leaf(m.issue(None, {}, "ca"))),
    "authority signed with SHA-1": Kind(lambda m: m.leaf(m.authority(options=["-sha1"]))),
    "expired authority": Kind(lambda m: m.leaf(m.authority(dates=PAST)), rejected("has expired")),
    "expired authorities in the bundle": Kind(lambda m: trust(m.leaf(), m.authority(key=m.root.key, dates=PAST).text,
                                                              m.authority(name="old", dates=PAST).text + m.root.text)),
    "permitted address": Kind(lambda m: m.leaf(m.authority(nameConstraints="critical,permitted;IP:127.0.0.0/255.0.0.0"))),
    "common name that is not permitted": Kind(lambda m: m.leaf(m.authority(nameConstraints="permitted;DNS:a.test")),
                                              rejected(CONSTRAINED), ("client", "peer")),
    "permitted subdomains": Kind(lambda m: m.leaf(m.authority(nameConstraints="permitted;DNS:.a.test"), subjectAltName=f"DNS:b.a.test,{HOSTS}")),
    "forbidden name": Kind(lambda m: m.leaf(m.authority(nameConstraints="permitted;DNS:a.test"), subjectAltName=f"DNS:b.test,{HOSTS}"),
                           rejected(CONSTRAINED)),

    "intermediates in order": Kind(lambda m: m.chain("labr", "r")),
    "intermediates in reverse": Kind(lambda m: m.chain("lrba", "r")),
    "intermediates twice": Kind(lambda m: m.chain("llaabab", "r")),
    "unrelated certificate in the chain": Kind(lambda m: m.chain("lxbax", "r")),
    "intermediates in the CA file": Kind(lambda m: m.chain("l", "rab")),
    "intermediate without its root": Kind(lambda m: m.chain("la", "b")),
    "missing intermediate": Kind(lambda m: m.chain("la", "r"), rejected("not signed by an authority")),
    "intermediate for any purpose": Kind(lambda m: m.chain("lab", "r", extendedKeyUsage="anyExtendedKeyUsage")),
    "intermediate for mail": Kind(lambda m: m.chain("lba", "r", extendedKeyUsage="emailProtection"), rejected("extendedKeyUsage lacks")),
    "intermediate that is no authority": Kind(lambda m: m.chain("lab", "r", basicConstraints=None), rejected("lacks CA:TRUE")),
    "path too long": Kind(lambda m: m.chain("lab", "r", basicConstraints="CA:TRUE,pathlen:0"), rejected(CONSTRAINED)),
    "leaf last": Kind(lambda m: m.chain("bal", "r"), unusable("does not belong to the first certificate")),

    "PKCS #1": Kind(lambda m: convert(m.leaf(key=RSA), key=traditional)),
    "SEC 1 with parameters": Kind(lambda m: m.leaf(key=openssl("ecparam", "-genkey", "-name", "secp384r1"))),
    "PKCS #8 labelled as RSA": Kind(lambda m: convert(m.leaf(key=RSA), key=lambda key: key.replace("PRIVATE", "RSA PRIVATE")),
                                    unusable("BEGIN line"), ("server", "peer")),
    "encrypted key": Kind(lambda m: convert(m.leaf(), key=lambda key: openssl("pkey", "-aes128", "-passout", "pass:secret", text=key)),
                          unusable("must be unencrypted")),
    "P-521": Kind(lambda m: m.leaf(key=["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-521", "-pkeyopt", "ec_param_enc:named_curve"])),
    "Ed25519": Kind(lambda m: m.leaf(m.authority(key=["-newkey", "ed25519"]), key=["-newkey", "ed25519"])),
    "RSA-1024": Kind(lambda m: m.leaf(m.authority(key=["-newkey", "rsa:1024"]), key=["-newkey", "rsa:1024"])),
    "authority with RSA-512": Kind(lambda m: m.leaf(m.authority(key=["-newkey", "rsa:512"])), Outcome(peer="too short"), ("peer",)),
    "signed with RSA-PSS": Kind(lambda m: m.leaf(m.authority(key=RSA), options=PSS)),
    "signed with SHA-1": Kind(lambda m: m.leaf(options=["-sha1"]), rejected("SHA-1")),

    "text around the blocks": Kind(lambda m: convert_all(m.leaf(), lambda text: BAG + text + "# end")),
    "text dump": Kind(lambda m: convert(m.leaf(), text=lambda text: openssl("x509", "-text", text=text),
                                        key=lambda key: openssl("pkey", "-text", text=key))),
    "CRLF and spaces": Kind(lambda m: convert_all(m.leaf(), lambda text: text.replace("\n", " \r\n"))),
    "no last newline": Kind(lambda m: convert_all(m.leaf(), str.strip)),
    "byte order mark": Kind(lambda m: convert_all(m.leaf(), lambda text: "\ufeff" + text), Outcome(client=SKIP), ("server", "peer")),
    "key after the certificate": Kind(lambda m: combine(m.leaf(), 1)),
    "key before the certificate": Kind(lambda m: combine(m.leaf(), -1)),
    "request in the file": Kind(lambda m: convert(m.leaf(), text=lambda text: m.request() + text)),
}


def is_served(port, files, alpn="http/1.1", version=ssl.TLSVersion.TLSv1_3):
    """Returns true if the port responds to a client with this certificate and key."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, version
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    context.set_alpn_protocols([alpn])
    context.load_cert_chain(*files)
    try:
        with socket.create_connection(("127.0.0.1", port), 20) as plain, context.wrap_socket(plain) as connection:
            connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0" if alpn == "h2" else b"GET /version HTTP/1.0\r\n\r\n")
            return connection.recv(1) != b""
    except (ssl.SSLError, ConnectionError):  # With a key that it cannot use, etcd reports a leader first, and then exits.
        return False


class KindsTest(KubeadmTest):
    """Tries kinds on `program`, which is raftd or etcd."""

    program = RAFTD

    def setUp(self):
        super().setUp()
        self.maker = Maker(self.directory)
        self.members = [self.create_member(number) for number in (1, 2)]
        self.ordinary = self.maker.leaf(self.maker.authority(name="ordinary"))

    def start(self, count, client_files, peer_files):
        """Starts a new cluster. The ports without files have no TLS."""
        members = self.members[:count]
        urls = [f"{'https' if peer_files else 'http'}://127.0.0.1:{member.peer_port}" for member in members]
        for member, peer_url in zip(members, urls):
            client_url = f"{'https' if client_files else 'http'}://127.0.0.1:{member.port}"
            member.program, member.log_path = self.program, self.maker.write("")
            member.flags = {**etcd_flags(member.name, f"{member.log_path}.data", client_url, peer_url),
                            **initial_cluster({other.name: url for other, url in zip(members, urls)}),
                            "heartbeat-interval": 20, "election-timeout": 100 if count == 1 else 400,
                            "listen-metrics-urls": f"http://127.0.0.1:{member.metrics_port}"}
            for prefix, files in (("", client_files), ("peer-", peer_files)):
                for name, text in zip(("cert-file", "key-file", "trusted-ca-file"), files or ()):
                    member.flags[prefix + name] = self.maker.write(text)
            member.start()
        return members

    def remove_cluster(self):
        """Ends the members, and deletes their data: etcd reserves 125 MB for each, and all kinds together start hundreds."""
        for member in self.members:
            if member.process is not None:
                member.kill()
        for data in self.maker.directory.glob("*.data"):
            shutil.rmtree(data)

    def observe(self, members, cause):
        """Returns true once the cluster is healthy, and false once a member has exited or logged `cause`."""
        def find_outcome():
            if any(member.process.poll() is not None or (cause and cause in member.log()) for member in members):
                return "rejected"
            return b"\netcd_server_has_leader 1" in members[0].probe("/metrics").body and "taken"
        return wait_for(find_outcome, f"the cluster is healthy, or logs {cause!r}") == "taken"

    def try_role(self, role, files, cause):
        if role == "peer":
            return self.observe(self.start(2, None, files), cause)
        own, presented = (files, self.ordinary) if role == "server" else (self.ordinary, files)
        member, = self.start(1, own._replace(trusted=presented.trusted), None)
        return self.observe([member], None) and self.try_transports(member, presented)

    def try_transports(self, member, files):
        paths = self.maker.write(files.text), self.maker.write(files.key)
        served = {is_served(member.port, paths, alpn, version)
                  for alpn in ("http/1.1", "h2") for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)}
        self.assertEqual(len(served), 1, "all transports agree")
        return served.pop()

    def check(self, name):
        kind = KINDS[name]
        files = kind.make(self.maker)
        for role, cause in kind.raftd._asdict().items():
            if cause == SKIP:
                continue
            with self.subTest(kind=name, role=role):
                try:
                    self.check_role(role, files, cause, role in kind.etcd_differs)
                finally:
                    self.remove_cluster()

    def check_role(self, role, files, cause, etcd_differs):
        is_raftd = self.program == RAFTD
        expected = (cause is None) != (etcd_differs and not is_raftd)
        taken = self.try_role(role, files, None if expected else cause if is_raftd else "rejected connection")
        running = [member for member in self.members if member.process is not None]
        self.assertEqual(taken, expected, running[0].log()[-1000:])
        if is_raftd and not taken:
            wait_for(lambda: any(cause in member.log() for member in running), f"the log has {cause!r}")
