"""The certificate authorities that a client trusts, and the errors that name their origin."""

import os
import ssl
from contextlib import suppress

from ._retry import Failure

VARIABLES = ("RAFTD_TLS_CA", "SSL_CERT_DIR", "SSL_CERT_FILE")
STRICT_ERRORS = range(80, 94)  # The codes of OpenSSL for the checks that VERIFY_X509_STRICT adds.
STRICT_HINT = ("; Python 3.13 and later verify strictly: an authority needs keyUsage with keyCertSign, critical basicConstraints and "
               "a subjectKeyIdentifier, and a node an authorityKeyIdentifier. Issue the certificate again with those, "
               "or pass as ssl a context whose verify_flags lack VERIFY_X509_STRICT")


class UnusableSettings(Failure):
    """The client cannot use its own settings for TLS, so no node can help."""

    @property
    def transient(self) -> bool:
        return False


class Trust:
    """The caller's TLS context, or else one that trusts the system's authorities and the file in RAFTD_TLS_CA."""

    def __init__(self, context: ssl.SSLContext | None) -> None:
        self._option = context
        self._context: ssl.SSLContext | None = None
        self._variables = {name: os.environ[name] for name in VARIABLES if os.environ.get(name)}
        sources = [f"{name}={value}" for name, value in self._variables.items()]
        self._origin = "the option ssl" if context else " and ".join([*sources, "the system's store"])

    def load_context(self) -> ssl.SSLContext:
        if self._context is None:
            self._context = _check_context(self._option) if self._option else self._create_context()
        return self._context

    def _create_context(self) -> ssl.SSLContext:
        context = ssl.create_default_context()
        if path := self._variables.get("RAFTD_TLS_CA"):
            try:
                context.load_verify_locations(path)
            except OSError as error:
                raise UnusableSettings("bad_certificate", f"cannot load RAFTD_TLS_CA={path}: {error}") from error
        return context

    def explain(self, error: ssl.SSLCertVerificationError) -> str:
        hint = STRICT_HINT if error.verify_code in STRICT_ERRORS else ""
        return f"{error}; the certificate authorities come from {self._origin}{hint}"


def _check_context(context: ssl.SSLContext) -> ssl.SSLContext:
    """Returns the context if it can begin a handshake. One for servers cannot, nor one without a usable version of TLS."""
    try:
        with suppress(ssl.SSLWantReadError):
            context.wrap_bio(ssl.MemoryBIO(), ssl.MemoryBIO(), server_hostname="localhost").do_handshake()
    except ssl.SSLError as error:
        raise UnusableSettings("bad_certificate", f"cannot load the option ssl: {error}") from error
    return context
