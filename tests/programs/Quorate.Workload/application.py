"""The application for Python's grpcio. Only the generated stubs come from the package etcd3. See README.md."""
import os
import sys
import threading
import time
from pathlib import Path

import grpc
from etcd3 import etcdrpc as rpc

name, url = sys.argv[1:]
tls = grpc.ssl_channel_credentials(*(Path(file).read_bytes() for file in ('ca.pem', 'client.key', 'client.crt')))
channel = grpc.secure_channel(url.removeprefix('https://'), tls)
kv, leases = rpc.KVStub(channel), rpc.LeaseStub(channel)
options = {'wait_for_ready': True}
next_revisions = {}


def say(line):
    os.write(1, f'{line}\n'.encode())


def log_in():
    try:
        request = rpc.AuthenticateRequest(name='app', password='secret')
        options['metadata'] = [('token', rpc.AuthStub(channel).Authenticate(request, 30, wait_for_ready=True).token)]
    except grpc.RpcError as error:
        if 'authentication is not enabled' not in error.details():
            raise


def call(method, request, seconds=30):
    try:
        return method(request, seconds, **options)
    except grpc.RpcError as error:
        if not error.details().endswith(('invalid auth token', 'user name is empty')):
            raise
    log_in()
    return method(request, seconds, **options)


def report(verb, revision):
    try:
        say(f'{verb} {revision()}')
    except grpc.RpcError as error:
        say(f'failed {verb}: {error.code().name} {error.details()}')


def keep_open(stream, last_word):
    for _ in range(1000):
        try:
            log_in()
            return say(f'{last_word} {stream()}')
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.UNAVAILABLE:
                return say(f'{last_word} {error.code().name} {error.details()}')
        time.sleep(0.2)


def repeat(request, seconds):
    for _ in range(10000):
        yield request
        time.sleep(seconds)


def watch(key=b'/busy', word='event 0'):
    request = rpc.WatchRequest(create_request={'key': key, 'start_revision': next_revisions.get(key, 0)})
    for response in rpc.WatchStub(channel).Watch(repeat(request, 86400), **options):
        if response.canceled:
            return response.cancel_reason
        for event in response.events:
            next_revisions[key] = event.kv.mod_revision + 1
            say(f'{word} {event.kv.version}')
    return 'OK'


def watch_idle():
    for _ in range(100000):
        keep_open(lambda: watch(b'/idle', 'idle'), 'idle stopped')
        next_revisions[b'/idle'] = 0
        time.sleep(0.2)


def wait():
    # The stubs lack the lock service. Its request has the name in field 1, and the lease in field 2.
    queue = f'/election/{name}'
    request = rpc.PutRequest(key=queue.encode()).SerializeToString() + rpc.LeaseGrantRequest(ID=lease).SerializeToString()
    for _ in range(100000):
        try:
            call(channel.unary_unary('/v3lockpb.Lock/Lock'), request, None)
            say('acquired')
            call(kv.DeleteRange, rpc.DeleteRangeRequest(key=f'{queue}/{lease:x}'.encode()))
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.UNAVAILABLE:
                say(f'wait stopped {error.code().name} {error.details()}')
        time.sleep(0.2)


def renew():
    for response in leases.LeaseKeepAlive(repeat(rpc.LeaseKeepAliveRequest(ID=lease), 5), **options):
        if response.TTL <= 0:
            return 'by expiry'
    return 'OK'


key, lock = f'/keys/{name}'.encode(), f'/locks/{name}/holder'.encode()
log_in()
lease = call(leases.LeaseGrant, rpc.LeaseGrantRequest(TTL=20)).ID
assert call(kv.Txn, rpc.TxnRequest(
    compare=[{'key': lock, 'version': 0}], success=[{'request_put': {'key': lock, 'lease': lease}}])).succeeded
say('locked')
threading.Thread(target=keep_open, args=(renew, 'lost'), daemon=True).start()
threading.Thread(target=keep_open, args=(watch, 'ended'), daemon=True).start()
threading.Thread(target=watch_idle, daemon=True).start()
threading.Thread(target=wait, daemon=True).start()
for _ in range(100000):
    report('put', lambda: call(kv.Put, rpc.PutRequest(key=key, value=b'value')).header.revision)
    report('get', lambda: call(kv.Range, rpc.RangeRequest(key=key)).kvs[0].mod_revision)
    time.sleep(0.05)
