"""The certificate authorities that a client trusts, and the errors that name their origin."""

import os
import ssl

from ._retry import Failure

VARIABLES = ("RAFTD_TLS_CA", "SSL_CERT_DIR", "SSL_CERT_FILE")
STRICT_ERRORS = range(80, 94)  # The codes of OpenSSL for the checks that VERIFY_X509_STRICT adds.
STRICT_HINT = ("; Python 3.13 and later verify strictly: an authority needs keyUsage with keyCertSign, critical basicConstraints and "
               "a subjectKeyIdentifier, and a node an authorityKeyIdentifier. Issue the certificate again with those, "
               "or pass as ssl a context whose verify_flags lack VERIFY_X509_STRICT")


class UnusableAuthorities(Failure):
    """The client cannot load its own authorities, so no node can help."""

    @property
    def transient(self) -> bool:
        return False


class Trust:
    """The caller's TLS context, or else one that trusts the system's authorities and the file in RAFTD_TLS_CA."""

    def __init__(self, context: ssl.SSLContext | None) -> None:
        self._context = context
        self._variables = {name: os.environ[name] for name in VARIABLES if os.environ.get(name)}
        sources = [f"{name}={value}" for name, value in self._variables.items()]
        self._origin = "the option ssl" if context else " and ".join([*sources, "the system's store"])

    def load_context(self) -> ssl.SSLContext:
        if self._context is None:
            context = ssl.create_default_context()
            name = next(iter(self._variables), None)
            if name in ("RAFTD_TLS_CA", "SSL_CERT_FILE"):  # OpenSSL ignores an unusable SSL_CERT_FILE, which is right only beside another source.
                path = self._variables[name]
                try:
                    context.load_verify_locations(path)
                except OSError as error:
                    raise UnusableAuthorities("bad_certificate", f"cannot load {name}={path}: {error}") from error
            self._context = context
        return self._context

    def explain(self, error: ssl.SSLCertVerificationError) -> str:
        hint = STRICT_HINT if error.verify_code in STRICT_ERRORS else ""
        return f"{error}; the certificate authorities come from {self._origin}{hint}"
