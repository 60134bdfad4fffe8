"""An nginx in front of three nodes, with the configuration of the manual."""

import contextlib
import re
import socket
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

from harness import ROOT, free_ports, wait_for

NGINX = Path("/usr/sbin/nginx")
FRAME = """daemon off; master_process off; pid {folder}/nginx.pid; events {{}}
http {{ access_log off; client_body_temp_path {folder}/t; proxy_temp_path {folder}/t; fastcgi_temp_path {folder}/t;
uwsgi_temp_path {folder}/t; scgi_temp_path {folder}/t; {servers} }}"""


@contextlib.contextmanager
def start_nginx(node_ports: Sequence[int]) -> Iterator[int]:
    """Yields its port, once it listens."""
    port = free_ports(1)[0]
    manual = Path(ROOT, "docs", "proxies.md").read_text(encoding="utf-8")
    servers = re.findall(r"```nginx\n(.*?)```", manual, re.S)[0].replace("listen 80", f"listen 127.0.0.1:{port}")
    servers = re.sub(r"node(\d):8001", lambda node: f"127.0.0.1:{node_ports[int(node[1]) - 1]}", servers)
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "nginx.conf")
        path.write_text(FRAME.format(folder=folder, servers=servers), encoding="utf-8")
        with subprocess.Popen([NGINX, "-e", "/dev/null", "-c", path]) as nginx:
            try:
                wait_for(lambda: socket.create_connection(("127.0.0.1", port)), "nginx listens").close()
                yield port
            finally:
                nginx.kill()
