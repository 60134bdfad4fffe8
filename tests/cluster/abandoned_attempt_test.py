"""The C client resets the connection of an attempt that it abandons, so that its kernel does not deliver the write later."""

import concurrent.futures
import select
import socket
import unittest

from harness import DEADLINE, ClusterTest
from raftctl import UNKNOWN, ctl, put

VALUE = "x" * 15_000
HANDSHAKE_BYTES_MAX = 3000


def relay_until_request(listener, port):
    """Relays one connection until the client has sent more than a TLS handshake. Returns both sockets."""
    client, node = listener.accept()[0], socket.create_connection(("127.0.0.1", port), DEADLINE)
    client.settimeout(DEADLINE)
    passed = 0
    while passed < HANDSHAKE_BYTES_MAX:
        source = select.select([client, node], [], [], DEADLINE)[0][0]
        data = source.recv(1024)
        assert data, "the connection has ended before the request"
        (node if source is client else client).sendall(data)
        passed += len(data) if source is client else 0
    return client, node


class AbandonedAttemptTest(ClusterTest):
    def check_write_never_arrives(self, cluster, scheme, *options):
        """The relay's small buffer keeps the rest of the request in the client's kernel, as a link that is down would."""
        node = cluster.start().nodes[0]
        with socket.create_server(("127.0.0.1", 0)) as listener, concurrent.futures.ThreadPoolExecutor() as pool:
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1)
            listener.settimeout(DEADLINE)
            relay = pool.submit(relay_until_request, listener, node.port)
            ctl("propose", "--timeout", "2s", *options, put("k", VALUE), endpoints=f"{scheme}://127.0.0.1:{listener.getsockname()[1]}", code=UNKNOWN)
            client, upstream = relay.result()
        with client, upstream, self.assertRaises(ConnectionResetError):
            while client.recv(65536):
                pass

    def test_http1(self):
        self.check_write_never_arrives(self.cluster(1), "http")

    def test_http2(self):
        """libcurl would keep this connection for later requests."""
        cluster = self.cluster(1, tls=True, extra=["--machine", "etcd", "--prefer-http2"])
        self.check_write_never_arrives(cluster, "https", "--tls-ca", f"{cluster.certificates}/ca.pem")


if __name__ == "__main__":
    unittest.main()
