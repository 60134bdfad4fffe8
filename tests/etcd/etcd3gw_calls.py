"""Makes every call of Debian's unmodified python3-etcd3gw to the server on the given port. Runs with Debian's own Python."""

import sys
import threading

import etcd3gw

client = etcd3gw.client(port=int(sys.argv[1]))
assert client.status()["version"]
assert client.members()[0]["clientURLs"]
assert client.put("gw/a", "1")
assert client.get("gw/a") == [b"1"]
assert client.get("gw/a", metadata=True)[0][1]["version"] == "1"
assert client.create("gw/b", "2") and not client.create("gw/b", "2")
assert client.replace("gw/b", "2", "3") and not client.replace("gw/b", "2", "3")
assert [value for value, _ in client.get_prefix("gw/")] == [b"1", b"3"]
assert len(client.get_all(sort_order="descend", sort_target="mod")) == 2

lease = client.lease(ttl=50)
assert client.put("gw/l", "x", lease=lease)
assert 40 < lease.ttl() <= 50 and lease.refresh() == 50 and lease.keys() == [b"gw/l"]
assert lease.revoke() and client.get("gw/l") == []

events, cancel = client.watch_prefix("gw/")
threading.Timer(0.3, lambda: [client.put("gw/w", letter * 20000) for letter in "xyz"]).start()
assert [next(events)["kv"]["value"] for _ in range(3)] == [letter * 20000 for letter in (b"x", b"y", b"z")]
cancel()
threading.Timer(0.3, lambda: client.delete("gw/w")).start()
assert client.watch_once("gw/w", timeout=10)["type"] == "DELETE"

with client.lock("one", ttl=30) as lock:
    assert lock.is_acquired() and not client.lock("one", ttl=30).acquire() and lock.refresh() == 30
assert client.transaction({"compare": [], "success": [{"request_put": {"key": "Z3cveA==", "value": "MQ=="}}], "failure": []})["succeeded"]
assert client.delete("gw/x") and not client.delete("gw/x")
assert client.delete_prefix("gw/") and client.get_prefix("gw/") == []
print("every call was answered")
