"""The commands of each state machine, as JSON. Keys are bytes, and values are results of `encode`."""

from base64 import b64encode

TXN_KEYS = 100


def split(items, size):
    return (items[first:first + size] for first in range(0, len(items), size))


class Hashmap:
    def __init__(self, expires=False):
        self.set = b'{"op":"set","key":"%s","value":"%s"' + (b',"ttl_ms":86400000}' if expires else b"}")

    def encode(self, value):
        return value

    def get(self, key):
        return b'{"op":"get","key":"%s"}' % key

    def delete(self, key):
        return b'{"op":"delete","key":"%s"}' % key

    def swap(self, key, value):
        """Returns a write whose result has the previous value."""
        return b'{"op":"put","key":"%s","value":"%s"}' % (key, value)

    def conflict(self, key):
        """Returns a conditional write that fails, and whose result has the current value."""
        return b'{"op":"cas","key":"%s","expected":0,"value":1}' % key

    def put_all(self, keys, value):
        """Returns a list of commands that write the keys."""
        return [b'{"op":"txn","then":[%s]}' % b",".join([self.set % (key, value) for key in part]) for part in split(keys, TXN_KEYS)]


class Etcd:
    def encode(self, value):
        return b64encode(value)

    def get(self, key):
        return b'{"range":{"key":"%s"}}' % b64encode(key)

    def delete(self, key):
        return b'{"deleterange":{"key":"%s"}}' % b64encode(key)

    def swap(self, key, value):
        return b'{"put":{"key":"%s","value":"%s","prev_kv":true}}' % (b64encode(key), value)

    def conflict(self, key):
        return (b'{"txn":{"compare":[{"key":"%s","target":"CREATE","create_revision":"0"}],"success":[{"request_put":{"key":"%s"}}],'
                b'"failure":[{"request_range":{"key":"%s"}}]}}' % ((b64encode(key),) * 3))

    def put_all(self, keys, value):
        return [b'{"txn":{"success":[%s]}}' % b",".join([b'{"request_put":{"key":"%s","value":"%s"}}' % (b64encode(key), value) for key in part])
                for part in split(keys, TXN_KEYS)]
