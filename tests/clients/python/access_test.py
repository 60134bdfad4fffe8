"""Tokens and TLS."""

import os
import ssl
import tempfile
import traceback
from unittest import mock

import raftd
from certificate_kinds import Maker, openssl
from raftd._retry import Failure, Retry, Rotation
from raftd._settings import parse_nodes
from support import ClientTest, dead_url, start, until_synced

TOKEN = "secret-token-of-the-app"


class TokensTest(ClientTest):
    options = {"count": 1, "tokens": [f"write:app/ {TOKEN}"]}

    def test_limited_token_works_and_stays_out_of_urls(self):
        db = self.client(token=TOKEN)
        with db.lock("app/lock"):
            db.update("app/n", lambda n: n + 1, default=0)
        self.assertEqual(db.mirror("app/"), {"app/n": 1})
        self.assertEqual(self.rig.requests(TOKEN), [])
        self.assertNotIn(TOKEN, repr(db) + repr(vars(db)))

    def test_rejected_calls_and_streams_raise(self):
        for db, code in ((self.db, "unauthorized"), (self.client(token=TOKEN), "forbidden")):
            self.fails(raftd.Rejected, code, db.put, "k", 1)
            self.fails(raftd.Rejected, code, next, db.watch("k"))
            self.fails(raftd.Rejected, code, next, db.watch_query({"op": "get", "key": "k"}))
            self.fails(raftd.Rejected, code, db.mirror, "k")

    def test_limited_token_watches_a_query(self) -> None:
        watch = self.client(token=TOKEN).watch_query({"op": "get", "key": "app/k"})
        self.assertFalse(start(next, watch)().result["found"])

    def test_errors_omit_the_token(self):
        for options in ({"token": TOKEN + "\nx"}, {"token": TOKEN + "x"}, {"headers": {"Authorization": TOKEN + "\r"}},
                        {"urls": self.rig.urls[0].replace("//", f"//user:{TOKEN}@")}):
            with self.assertRaises((ValueError, raftd.Rejected)) as caught:
                self.client(**options).get("k")
            self.assertNotIn(TOKEN, "".join(traceback.format_exception(caught.exception)) + repr(caught.exception))


class TlsTest(ClientTest):
    options = {"count": 1, "tls": True}

    def make_folder(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        return folder.name

    def reject(self, urls, **options):
        """Returns the error's detail for a write that would outlast the test if it kept trying."""
        return self.fails(raftd.Rejected, "bad_certificate", self.client(urls, timeout=600, **options).put, "k", 1).detail

    def test_own_authority(self):
        db = self.client(self.rig.urls, ssl=ssl.create_default_context(cafile=self.rig.ca))
        db.put("k", "x" * 100_000)
        self.fails(raftd.Rejected, "too_large", db.put, "k", "x" * (2 << 20))
        self.assertEqual(db.mirror(""), {"k": db.get("k")})
        watch = db.watch("k")
        until_synced(watch)
        loop = start(list, watch)
        db.close()
        self.assertEqual(loop(), [])

    def test_authority_from_the_environment(self):
        with mock.patch.dict(os.environ, RAFTD_TLS_CA=self.rig.ca):
            self.assertEqual(self.client(self.rig.urls).add("n"), 1)
            self.assertIn("come from the option ssl", self.reject(self.rig.urls, ssl=ssl.create_default_context()))
        other = Maker(self.make_folder())
        path = str(other.write(other.root.text))
        for variable in "RAFTD_TLS_CA", "SSL_CERT_FILE":
            with mock.patch.dict(os.environ, {variable: path}):
                self.assertRegex(self.reject(self.rig.urls), f"come from .*{variable}={path} and .*the system's store")

    def test_unusable_settings_fail_without_a_node(self):
        dead = dead_url().replace("http", "https")
        for path in self.rig.ca + ".missing", os.devnull, __file__:
            with mock.patch.dict(os.environ, RAFTD_TLS_CA=path):
                self.assertIn(f"cannot load RAFTD_TLS_CA={path}", self.reject([dead, dead_url()]))
        self.assertIn("cannot load the option ssl", self.reject(dead, ssl=ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)))

    def test_stale_file_of_openssl_leaves_the_directories_of_the_system(self):
        with mock.patch.dict(os.environ, SSL_CERT_DIR="", SSL_CERT_FILE="stale.pem"):
            self.assertIn("come from SSL_CERT_FILE=stale.pem and the system's store", self.reject(self.rig.urls))

    def test_authority_without_key_usage(self):
        folder = self.make_folder()
        lax = f"{folder}/ca.pem"  # It has the key and the subject of the rig's authority.
        openssl("req", "-x509", "-key", self.rig.ca.replace(".pem", ".key"), "-subj", "/CN=raftd test authority", "-out", lax)
        context, good = (ssl.create_default_context(cafile=file) for file in (lax, self.rig.ca))
        context.verify_flags = good.verify_flags = good.verify_flags | ssl.VERIFY_X509_STRICT  # The default since Python 3.13.
        self.assertRegex(self.reject(self.rig.urls, ssl=context), "needs keyUsage.*VERIFY_X509_STRICT")
        self.client(self.rig.urls, ssl=good).put("k", 1)

    def test_timeout_names_a_bad_certificate_rather_than_a_dead_node(self):
        retry = Retry(Rotation(parse_nodes(self.rig.urls)), 600)
        for code in "unreachable", "bad_certificate", "unreachable":
            retry.advance(Failure(code, ""))
        self.assertEqual(retry.cause.code, "bad_certificate")

    def test_http_at_a_tls_port_gets_a_hint(self):
        db = self.client(self.rig.urls[0].replace("https", "http"), timeout=1)
        with mock.patch("raftd._retry.choose_pause", return_value=1):
            self.assertIn("must begin with https://", self.fails(raftd.Unavailable, "unreachable", db.get, "k").detail)

    def test_fails_at_once_if_no_certificate_is_valid(self):
        db = self.client(self.rig.urls * 2, timeout=600)
        self.fails(raftd.Rejected, "bad_certificate", db.put, "k", 1)
        self.fails(raftd.Rejected, "bad_certificate", db.mirror, "k")

    def test_node_with_a_wrong_name_is_skipped(self):
        context = ssl.create_default_context(cafile=self.rig.ca)
        alias = self.rig.urls[0].replace("127.0.0.1", "0x7f.1")  # The same address, under a name that the certificate lacks.
        self.fails(raftd.Rejected, "bad_certificate", self.client(alias, ssl=context).get, "k")
        self.assertEqual(self.client([alias, *self.rig.urls], ssl=context).add("n", 1), 1)
