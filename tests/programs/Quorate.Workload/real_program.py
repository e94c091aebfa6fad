"""Runs Traefik, CoreDNS or two nodes of Vault on etcd, and uses them five times a second as their own clients would.

Arguments: PROGRAM NAME URL,URL,... ADDRESS LOGIN
PROGRAM is the executable, which listens at ADDRESS. With the LOGIN "certificate" it presents app.crt, and with "password" client.crt.

The test publishes a number: in etcd for Traefik and CoreDNS, and in the file NAME.number for Vault, which then stores it in etcd.
"served NUMBER" says what the program has answered, and "failed ERROR" that it has not. Three failures in a row end its service.
Vault must also keep its active node, and change it with the line "acquired" when the file NAME.step-down appears.
"""
import json
import os
import re
import socket
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

program, name, urls, address, login = sys.argv[1:]
has_password = login == 'password'
ca, certificate, key = 'ca.pem', *(f'{"client" if has_password else "app"}.{part}' for part in ('crt', 'key'))
web = urllib.request.build_opener(urllib.request.ProxyHandler({}))
children = []


def say(line):
    os.write(1, f'{line}\n'.encode())


def start(*arguments):
    children.append(subprocess.Popen(['setpriv', '--pdeathsig=KILL', program, *arguments]))


def once_it_works(action):
    for _ in range(1500):
        try:
            return action()
        except (OSError, LookupError):
            time.sleep(0.2)
    return action()


def traefik():
    settings = {'endpoints': urls.replace('https://', ''), 'rootKey': f'traefik-{name}',
                'tls.ca': ca, 'tls.cert': certificate, 'tls.key': key}
    if has_password:
        settings.update(username='app', password='secret')
    start(f'--entryPoints.web.address={address}:80', '--ping.manualRouting', '--global.checkNewVersion=false',
          '--global.sendAnonymousUsage=false', '--providers.providersThrottleDuration=100ms',
          *(f'--providers.etcd.{setting}={value}' for setting, value in settings.items()))
    return lambda: web.open(f'http://{address}/', timeout=30).headers['Number']


def coredns():
    Path(f'{name}.conf').write_text(f"""test {{
      bind {address}
      errors
      etcd {{
        path /dns-{name}
        endpoint {urls.replace(',', ' ')}
        tls {certificate} {key} {ca}
        {'credentials app secret' if has_password else ''}
      }}
    }}""")
    start('-conf', f'{name}.conf')

    def ask():
        with socket.socket(type=socket.SOCK_DGRAM) as resolver:
            resolver.settimeout(30)
            resolver.connect((address, 53))
            # RFC 1035, section 4.1: one question, for the TXT record of number.test.
            resolver.send(b'\0\1\0\0\0\1\0\0\0\0\0\0\6number\4test\0\0\x10\0\1')
            return re.findall(rb'number=(\d+)', resolver.recv(512))[0].decode()
    return ask


def vault():
    nodes = [f'http://{address}:{port}' for port in (8200, 8300)]
    headers = {}

    def call(node, path, body=None):
        data = None if body is None else json.dumps(body).encode()
        return json.loads(web.open(urllib.request.Request(f'{node}/v1/{path}', data, headers), timeout=30).read() or '{}')

    def find_active():
        return [node for node in nodes if call(node, 'sys/leader')['is_self']][0]

    # The members' own URLs, which "sync" would fetch, lead past the proxy and the load balancer.
    storage = {'address': urls, 'path': f'/vault-{name}/', 'ha_enabled': 'true', 'sync': 'false',
               'tls_ca_file': ca, 'tls_cert_file': certificate, 'tls_key_file': key}
    if has_password:
        storage.update(username='app', password='secret')
    for number, node in enumerate(nodes):
        Path(f'{name}-{number}.json').write_text(json.dumps({
            'storage': {'etcd': storage}, 'api_addr': node, 'disable_mlock': True,
            'listener': {'tcp': {'address': node.removeprefix('http://'), 'tls_disable': True}}}))
        start('server', f'-config={name}-{number}.json')
    for node in nodes:
        once_it_works(lambda: call(node, 'sys/seal-status'))
    secrets = call(nodes[0], 'sys/init', {'secret_shares': 1, 'secret_threshold': 1})
    headers['X-Vault-Token'] = secrets['root_token']
    for node in nodes:
        call(node, 'sys/unseal', {'key': secrets['keys'][0]})
    active = once_it_works(find_active)
    once_it_works(lambda: call(active, 'sys/mounts/kv', {'type': 'kv'}))

    def use():
        nonlocal active
        standby, = set(nodes) - {active}
        if Path(f'{name}.step-down').exists():
            Path(f'{name}.step-down').unlink()
            call(active, 'sys/step-down', {})
            active = once_it_works(lambda: {standby: standby}[find_active()])
            once_it_works(lambda: call(active, 'kv/number'))
            say('acquired')
        elif call(standby, 'sys/leader')['is_self']:
            say('lost its active node')
            active = standby
        call(active, 'kv/number', {'number': Path(f'{name}.number').read_text()})
        return call(active, 'kv/number')['data']['number']
    return use


probe = {'traefik': traefik, 'coredns': coredns, 'vault': vault}[Path(program).name]()
once_it_works(probe)
failures = 0
for _ in range(100000):
    if any(child.poll() is not None for child in children):
        sys.exit(f'{program} has exited')
    try:
        say(f'served {probe()}')
        failures = 0
    except (OSError, LookupError) as error:
        failures += 1
        if failures == 1:
            say(f'failed {error!r}')
        elif failures == 3:
            say('ended its service')
    time.sleep(0.2)
