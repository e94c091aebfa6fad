"""Exercises Debian's python3-etcd3gw, which uses the JSON gateway. Arguments: HOST PORT."""

import sys

from etcd3gw.client import Etcd3Client

host, port = sys.argv[1], int(sys.argv[2])
client = Etcd3Client(host=host, port=port, api_path="/v3/", timeout=20)


def refused(call):
    try:
        return call()
    except Exception as error:
        return type(error).__name__, str(error)


print(sorted(client.status()["header"]), [member["name"] for member in client.members()])
print(client.put("a", "1"), client.put("b", "2"), client.get("a"), client.get("nothing"))
print([(value, meta["key"], meta["version"]) for value, meta in client.get("a", metadata=True)])
print([(value, meta["mod_revision"]) for value, meta in client.get_prefix("a")], len(client.get_all(sort_order="descend")))
print(client.create("a", "3"), client.create("c", "3"), client.replace("c", "3", "4"), client.replace("c", "3", "4"))
print(client.transaction({
    "compare": [{"key": "YQ==", "result": "EQUAL", "target": "VERSION", "version": 1}],
    "success": [{"request_range": {"key": "YQ=="}}],
    "failure": [],
})["succeeded"])

lease = client.lease(ttl=30)
client.put("leased", "1", lease=lease)
print(lease.ttl() > 0, lease.refresh(), lease.keys())
print(lease.revoke(), client.get("leased"))

with client.lock("lock", ttl=20) as lock:
    print(lock.is_acquired(), client.lock("lock", ttl=20).acquire())

client.put("w", "1")
events, cancel = client.watch("w", start_revision=1)
print(next(events)["kv"]["value"])
client.put("w", "2")
client.delete("w")
print([(event.get("type", "PUT"), event["kv"].get("value")) for event in (next(events) for _ in range(2))])
client.put("w", "v" * 3000)
print(len(next(events)["kv"]["value"]))
cancel()
print(client.delete("a"), client.delete("a"), client.delete_prefix("b"))
print(refused(lambda: client.put("", "1")))
