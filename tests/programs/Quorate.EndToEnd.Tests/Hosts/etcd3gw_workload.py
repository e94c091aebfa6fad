"""Writes, watches and holds a lock with OpenStack's etcd3gw, as BedClient.cs describes.

Arguments: HOST CA CERTIFICATE KEY USER PASSWORD LOCK_SECONDS. etcd3gw neither logs in nor reconnects, so this script does both.
"""

import concurrent.futures
import itertools
import json
import os
import sys
import time

import requests
from etcd3gw import watch
from etcd3gw.client import Etcd3Client
from etcd3gw.exceptions import Etcd3Exception

host, ca, certificate, key, user, password, lock_seconds = sys.argv[1:]
numbers = itertools.count()
next_revision = 1
lock = None


class InlineExecutor(concurrent.futures.ThreadPoolExecutor):
    """Runs a watch in the caller's thread, because etcd3gw does not report that a watch has ended."""

    def submit(self, function, *arguments):
        function(*arguments)


def say(line):
    os.write(1, f"{line}\n".encode())


def put(client):
    name = f"/keys/etcd3gw/{next(numbers)}"
    client.put(name, "v" * 3000 if name.endswith("0") else "v")  # some exceed the usual buffer of an HTTP chunk
    say(f"acknowledged {name}")


def on_event(event):
    global next_revision
    next_revision = int(event["kv"]["mod_revision"]) + 1
    say(event["kv"]["key"].decode())


def follow(client):
    try:
        watch.Watcher(client, "/keys/", on_event, range_end="/keys0", start_revision=next_revision)
    except json.JSONDecodeError as error:
        # Go etcd sends the newline after a long message as a chunk of its own. A part of a message ends the script.
        if error.doc != "\n":
            raise
    raise Etcd3Exception("the watch has ended")


def hold(client):
    global lock
    if lock is None:
        attempt = client.lock("etcd3gw/holder", ttl=int(lock_seconds))
        lock = attempt if attempt.acquire() else None
    else:
        lock.lease.client = client
        assert lock.refresh() > 0, "the lock is lost"


def loop(step, pause):
    client = None
    for _ in range(2000):
        try:
            if client is None:
                client = Etcd3Client(host, protocol="https", ca_cert=ca, cert_cert=certificate, cert_key=key, api_path="/v3/")
                client.session.trust_env = False
                login = client.post(client.get_url("/auth/authenticate"), json={"name": user, "password": password})
                client.session.headers["Authorization"] = login["token"]
            step(client)
        # KeyError is how etcd3gw reports an error inside a stream.
        except (Etcd3Exception, requests.RequestException, KeyError) as error:
            say(f"{step.__name__} failed: {error!r}")
            client = None
        time.sleep(pause)


watch._get_threadpool_executor = lambda: InlineExecutor
pool = concurrent.futures.ThreadPoolExecutor(3)
loops = [pool.submit(loop, put, 0.3), pool.submit(loop, follow, 0.3), pool.submit(loop, hold, 2)]
say(repr(next(concurrent.futures.as_completed(loops)).exception()))
os._exit(1)
