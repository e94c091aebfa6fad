"""Exercises Debian's python3-etcd3 and prints results that must be the same for every server. Arguments: HOST PORT."""

import io
import sys

import etcd3

host, port = sys.argv[1], int(sys.argv[2])
client = etcd3.client(host=host, port=port, timeout=10)


def describe(pairs):
    return [(value, meta.key, meta.create_revision, meta.mod_revision, meta.version) for value, meta in pairs]


def refused(call):
    try:
        return call()
    except Exception as error:
        return type(error).__name__, error.details() if hasattr(error, "details") else ""


# Keys and transactions
client.put("a", "1")
client.put("b", "2")
print(describe([client.get("a"), client.get("b")]), client.get("nothing"))
print(describe(client.get_all()), describe(client.get_prefix("a")),
      describe(client.get_range("a", "c", sort_order="descend", sort_target="key")))
made = client.transactions
print(client.transaction(compare=[made.value("a") == "1", made.version("b") > 0, made.create("c") == 0, made.mod("a") < 9],
                         success=[made.put("a", "x"), made.get("a"), made.delete("b")], failure=[made.get("a")])[0])
print(client.replace("a", "x", "y"), client.replace("a", "x", "y"), client.put_if_not_exists("n", "1"), client.put_if_not_exists("n", "1"))

# Watches: live events, history, previous values and cancellation
events, cancel = client.watch("w")
client.put("w", "1")
client.put("w", "2")
client.delete("w")
print([(type(event).__name__, event.key, event.value, event.version) for event in (next(events) for _ in range(3))])
cancel()
events, cancel = client.watch_prefix("w", start_revision=1, prev_kv=True)
print([event.prev_value for event in (next(events) for _ in range(3))])
cancel()

# Leases
lease = client.lease(20)
client.put("leased", "1", lease=lease)
print(lease.remaining_ttl > 0, lease.granted_ttl, lease.keys, [answer.TTL for answer in lease.refresh()])
lease.revoke()
print(client.get("leased")[0])

# An uncontended lock
with client.lock("lock", ttl=10) as lock:
    print(lock.is_acquired())
print(client.lock("lock", ttl=10).acquire(timeout=5))

# Cluster and maintenance requests
print([(member.name, len(member.peer_urls), len(member.client_urls)) for member in client.members])
print(client.status().leader.name, client.status().raft_term > 0)
client.compact(client.get("a")[1].mod_revision, physical=True)
print(refused(lambda: next(client.watch("a", start_revision=2)[0])))
client.defragment()
copy = io.BytesIO()
client.snapshot(copy)
print(len(copy.getvalue()) > 4096, client.hash() > 0)

# The NOSPACE alarm
client.create_alarm()
print([alarm.alarm_type for alarm in client.list_alarms()], refused(lambda: client.put("a", "1")))
client.disarm_alarm()
print(list(client.list_alarms()), client.delete("a"), client.delete("a"), client.delete_prefix("n").deleted)

# Credentials while auth is disabled
print(refused(lambda: etcd3.client(host=host, port=port, user="root", password="wrong")))
