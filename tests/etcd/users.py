"""A cluster of etcd or raftd with etcd's options, and calls to it as one of its users."""

import base64
import collections
import json
import queue
import tempfile

import grpc

import schema
from clusters import HTTP_STATUS, TIMEOUT
from comparison import ETCD, normalize, remove_additions
from harness import RAFTD, Client, wait_for
from switching import Installation

Error = collections.namedtuple("Error", "code text")
ANONYMOUS = Error(3, "etcdserver: user name is empty")
BAD_TOKEN = Error(16, "etcdserver: invalid auth token")
DENIED = Error(7, "etcdserver: permission denied")
BAD_LOGIN = Error(3, "etcdserver: authentication failed, invalid user ID or password")
NEEDS_LOGIN = Error(14, "etcdserver: this stream needs a new login")
TRANSPORTS = ("gRPC", "JSON")


def to_json(request):
    return json.dumps(request, default=lambda data: base64.b64encode(data).decode())


def prefix(key):
    return {"key": key, "range_end": key[:-1] + bytes([key[-1] + 1])}


def cancel_reason(error):
    name = {3: "InvalidArgument", 7: "PermissionDenied", 16: "Unauthenticated"}[error.code]
    return f"rpc error: code = {name} desc = {error.text}"


def without_ids(response):
    """Returns the response with only the revision in its header."""
    return normalize({**response, "header": response["header"].get("revision")} if "header" in response else response)


class GrpcCall:
    """A call in progress. `receive` returns its next response, an Error, or None at its end."""

    def __init__(self, channel, name, request, token):
        self.name, self.requests = name, queue.Queue()
        self.send(request)
        path, options = schema.METHODS[name].rpc, {"timeout": 2 * TIMEOUT, "metadata": [("token", token)] if token else []}
        if name in ("Watch", "LeaseKeepAlive"):
            self.responses = channel.stream_stream(path)(iter(self.requests.get, None), **options)
        else:
            self.responses = channel.unary_stream(path)(self.requests.get(), **options)

    def send(self, request):
        self.requests.put(schema.encode(self.name, json.loads(to_json(request))))

    def receive(self):
        try:
            data = next(self.responses, None)
        except grpc.RpcError as error:
            return Error(error.code().value[0], error.details())
        return None if data is None else without_ids(schema.decode(self.name, data))

    def close(self):
        self.requests.put(None)
        self.responses.cancel()


class JsonCall:
    """Like GrpcCall, with one request."""

    def __init__(self, port, name, request, token):
        self.connection, self.response = Client(port, TIMEOUT).connection, None
        self.connection.request("POST", schema.METHODS[name].path, to_json(request), {"Authorization": token} if token else {})

    def receive(self):
        is_first, self.response = self.response is None, self.response or self.connection.getresponse()
        line = self.response.readline()
        if not line:
            return None
        status, body = self.response.status, json.loads(line)
        if "code" in body or b'"grpc_code"' in line:
            status, body = remove_additions(status, body)
        body = body.get("error", body.get("result", body))
        assert status == (HTTP_STATUS[body["code"]] if is_first and "code" in body else 200), (status, body)
        return Error(body["code"], body["message"]) if "code" in body else without_ids(body)

    def close(self):
        if self.response:
            self.response.close()
        self.connection.close()


class Server(Installation):
    """Starts the members, and ends them with the test. `tokens` has each user's latest token."""

    def __init__(self, test, program=RAFTD, count=1, options=()):
        directory = tempfile.TemporaryDirectory(prefix="raftd-users-")
        test.addCleanup(directory.cleanup)
        super().__init__(directory.name, count)
        test.addCleanup(self.kill)
        self.test, self.tokens, self.channels = test, {}, {}
        quick = ["--heartbeat-interval=10", "--election-timeout=100"] if count == 1 else []
        self.start(program, ["--unsafe-no-fsync"] if program == ETCD else ["etcd"], ["--bcrypt-cost=4", *quick, *options])

    def restart(self, node):
        if node.process is not None:
            node.kill()
        self.channels.pop(node, None)
        node.start()
        wait_for(lambda: node.ask("GET", "/health").status == 200, f"member {node.number} serves")

    def find_leader(self):
        def leads(node):
            status = node.ask("POST", "/v3/maintenance/status", "{}", {"Authorization": self.tokens["root"]}).json()
            return status.get("leader") == status["header"]["member_id"]
        return wait_for(lambda: next((node for node in self.nodes if node.process is not None and leads(node)), None), "a member leads")

    def open(self, user, name, request, transport="gRPC", node=None):
        """Starts a call. `user` is a name in `tokens`, or else the token."""
        node, token = node or self.nodes[0], self.tokens.get(user, user)
        if transport == "JSON":
            return JsonCall(node.port, name, request, token)
        if node not in self.channels:
            options = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1)]
            self.channels[node] = grpc.insecure_channel(f"127.0.0.1:{node.port}", options)
            self.test.addCleanup(self.channels[node].close)
        return GrpcCall(self.channels[node], name, request, token)

    def call(self, user, name, request, transport="gRPC", node=None):
        """Returns the first response, or an Error. Moves the token of a login to `tokens`."""
        call = self.open(user, name, request, transport, node)
        try:
            response = call.receive()
        finally:
            call.close()
        if "token" in response:
            self.tokens[request["name"]] = response.pop("token")
        return response

    def as_root(self, name, request):
        """Makes a call that must succeed."""
        response = self.call(self.tokens.get("root") if name != "Authenticate" else None, name, request)
        assert not isinstance(response, Error), (name, request, response)
        return response

    def log_in(self, user):
        self.as_root("Authenticate", {"name": user, "password": f"password-of-{user}"})

    def enable_auth(self):
        self.as_root("UserAdd", {"name": "root", "password": "password-of-root"})
        self.as_root("UserGrantRole", {"user": "root", "role": "root"})
        self.as_root("AuthEnable", {})
        self.log_in("root")
        return self

    def add_user(self, user, **permissions):
        """Adds a user with a role of the same name, and logs in. `permissions` maps a type to a range."""
        self.as_root("UserAdd", {"name": user, "password": f"password-of-{user}"})
        self.as_root("RoleAdd", {"name": user})
        for kind, keys in permissions.items():
            self.as_root("RoleGrantPermission", {"name": user, "perm": {"permType": kind, **keys}})
        self.as_root("UserGrantRole", {"user": user, "role": user})
        self.log_in(user)
