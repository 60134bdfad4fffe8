"""A server on loopback that stands in for a node, with responses that a real one does not give on demand."""

import contextlib
import http.server
import threading

SILENCE = None, None  # Stands for a response that does not come before the client hangs up.


@contextlib.contextmanager
def serve(*responses, missing=None, requests=None):
    """Yields HOST:PORT of a server that sends each (status, body) once, in this order. The path `missing` gets 404 instead.
    The list `requests` gets the (path, body) of all other requests."""
    remaining = iter(responses)

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if requests is not None and self.path != missing:
                requests.append((self.path, sent))
            status, body = (404, b"{}") if self.path == missing else next(remaining)
            if (status, body) == SILENCE:
                self.rfile.read()
                return
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_POST = do_GET

        def log_message(self, *arguments):
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
