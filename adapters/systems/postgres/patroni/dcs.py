# Prints the voting members of Patroni's etcd cluster as JSON for dcs.ts, or transfers the leadership. It runs on a
# database host, so that the worker needs neither network access to etcd nor its credentials.
# Arguments: Patroni's configuration path, and optionally the name of the new leader.
import json
import socket
import ssl
import sys
from urllib.parse import urlparse
from urllib.request import HTTPSHandler, ProxyHandler, Request, build_opener

from patroni.config import Config

config = Config(sys.argv[1], validator=None)
etcd = config.get('etcd3') or config.get('etcd') or {}
hosts = etcd.get('proxy') or etcd.get('url') or etcd.get('hosts') or etcd.get('host')
if not hosts:
    print('"unsupported"')
    sys.exit()

tls = ssl.create_default_context(cafile=etcd.get('cacert'))
# Python 3.13 enables strict checks, which many private certificate authorities fail.
tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
if etcd.get('cert'):
    tls.load_cert_chain(etcd['cert'], etcd.get('key'))
opener = build_opener(ProxyHandler({}), HTTPSHandler(context=tls))


def call(url, path, body=None, token=None):
    data = None if body is None else json.dumps(body).encode()
    request = Request(url.rstrip('/') + path, data, {'Authorization': token} if token else {})
    return json.load(opener.open(request, timeout=3))


def rpc(url, path, body):
    try:
        return call(url, path, body)
    except OSError:
        if not etcd.get('username'):
            raise
    login = {'name': etcd['username'], 'password': str(etcd.get('password'))}
    return call(url, path, body, call(url, '/v3/auth/authenticate', login)['token'])


def first(urls, request, default=None):
    for url in urls:
        try:
            return request(url)
        except (OSError, ValueError) as error:
            print('%s: %s' % (url, error), file=sys.stderr)
    return default


def endpoint(host):
    url = host if '://' in host else '%s://%s' % (etcd.get('protocol', 'http'), host)
    return url if urlparse(url).port else '%s:%s' % (url, etcd.get('port', 2379))


def addresses(url):
    return [info[4][0] for info in socket.getaddrinfo(urlparse(url).hostname, None, type=socket.SOCK_STREAM)]


def client_urls(member):
    # A loopback URL would reach the member on this host instead.
    urls = member.get('clientURLs', [])
    return [url for url in urls if urlparse(url).hostname not in ('localhost', '127.0.0.1', '0.0.0.0', '::1')]


endpoints = [endpoint(host.strip()) for host in (hosts.split(',') if isinstance(hosts, str) else hosts)]
listing = first(endpoints, lambda url: rpc(url, '/v3/cluster/member/list', {}))
if not listing and not config.get('etcd3'):
    listing = first(endpoints, lambda url: call(url, '/v2/members'))
if not listing:
    sys.exit(1)
voters = [member for member in listing['members'] if not member.get('isLearner')]
leader_id = first(endpoints, lambda url: rpc(url, '/v3/maintenance/status', {}), {}).get('leader', '')

if len(sys.argv) > 2:
    leader = next(member for member in voters if member['ID'] == leader_id)
    target = next(member for member in voters if member.get('name') == sys.argv[2])
    rpc(client_urls(leader)[0], '/v3/maintenance/transfer-leadership', {'targetID': target['ID']})
    sys.exit()

print(json.dumps([{
    'name': member.get('name') or member['peerURLs'][0],
    'addresses': [address for url in member['peerURLs'] + client_urls(member) for address in addresses(url)],
    'isHealthy': first(client_urls(member), lambda url: call(url, '/health').get('health') == 'true', False),
    'isLeader': member.get('ID') == leader_id,
} for member in voters]))
