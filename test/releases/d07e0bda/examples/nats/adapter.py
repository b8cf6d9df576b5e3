#!/usr/bin/env python3
"""rollgate adapter for NATS JetStream, tested with 2.11 and 2.12. Requires Python 3.15 or later and no other packages.
Supports token authentication or no authentication. TLS is not supported.

JetStream has no cluster-wide primary. Each stream has its own Raft group, and a separate meta group
manages stream and consumer definitions. This adapter reports the leader of one stream as the primary:
the stream that backs the KV bucket named in `parameters.bucket`. The fields `role`, `epoch`, `applied`
and `voters` describe that stream's Raft group. The other groups must have the same three voters.

`drain` makes a node step down as leader of the streams and consumers in the bucket's account. The node
transfers leadership of the meta group and of other accounts' groups when it receives SIGTERM.
`serving` comes from /healthz, which succeeds only if all of the node's streams and consumers are current.

The key `rollgate/a/b` maps to the subject `$KV.<bucket>.rollgate.a.b`. A dot in a key is encoded as `=`.
"""
import json, os, random, socket, sys, time

DEADLINE = time.monotonic() + 60  # Fallback only: rollgate kills the adapter when the request times out.


class Refused(Exception):
    """The request is guaranteed to have no effect."""


def connect(address):
    host, port = address.rsplit(':', 1)
    return socket.create_connection((host.strip('[]'), int(port)), left())


def left():
    if (rest := DEADLINE - time.monotonic()) <= 0:
        raise TimeoutError('the request timed out')
    return rest


class Nats:
    """A connection to one node that handles one request at a time."""

    def __init__(self, address):
        try:
            self.socket = connect(address)
        except ConnectionRefusedError as error:
            raise Refused(f'{address} refused the connection') from error
        self.file = self.socket.makefile('rb')
        self.line()  # INFO
        self.inbox = f'_INBOX.{random.getrandbits(96):x}'
        options = {'verbose': False, 'headers': True, 'no_responders': True, 'name': 'rollgate'}
        if token := os.environ.get('NATS_TOKEN'):
            options['auth_token'] = token
        self.send(f'CONNECT {json.dumps(options)}\r\nSUB {self.inbox} 1\r\n')

    def send(self, text):
        self.socket.settimeout(left())
        self.socket.sendall(text.encode())

    def line(self):
        self.socket.settimeout(left())
        line = self.file.readline()
        if not line.endswith(b'\r\n'):
            raise ConnectionError('the node closed the connection')
        return line.decode().split()

    def publish(self, subject, data):
        self.send(f'PUB {subject} {self.inbox} {len(data)}\r\n{data}\r\n')

    def message(self):
        """Return the next response as (status, headers, data)."""
        while (words := self.line())[0].upper() not in ('MSG', 'HMSG'):
            if words[0] == 'PING':
                self.send('PONG\r\n')
            elif words[0] == '-ERR':
                raise ConnectionError(' '.join(words))
        self.socket.settimeout(left())
        body = self.file.read(int(words[-1]) + 2)[:-2]
        if words[0] == 'MSG':
            return '', {}, body.decode()
        cut = int(words[-2])
        first, *lines = body[:cut].decode().strip().split('\r\n')
        return first[8:].strip(), dict(line.split(': ', 1) for line in lines if ': ' in line), body[cut:].decode()

    def request(self, subject, data):
        self.publish(subject, data)
        status, _, answer = self.message()
        if status.startswith('503'):  # "No responders": the message was not delivered.
            raise Refused(f'no responders on {subject}: the stream currently has no leader')
        return json.loads(answer)

    def put(self, subject, value):
        answer = self.request(subject, value)
        if 'seq' not in answer:  # The error may come from a single replica, so the outcome is unknown.
            raise RuntimeError(f'{subject}: {answer}')
        return answer['seq']


class Node:
    """Reads a node's state from its monitoring port."""

    def __init__(self, question):
        self.id = question['node']['id']
        self.bucket = question['parameters']['bucket']
        self.monitor = question['parameters']['monitor'][self.id]

    def get(self, path):
        with connect(self.monitor) as link:
            link.sendall(f'GET {path} HTTP/1.0\r\n\r\n'.encode())
            answer = b''
            while chunk := (link.settimeout(left()), link.recv(1 << 16))[1]:
                answer += chunk
        head, _, body = answer.partition(b'\r\n\r\n')
        return int(head.split()[1]), json.loads(body)

    def stream(self):
        for account in self.get('/jsz?accounts=1&streams=1&raft=1')[1].get('account_details', []):
            for stream in account.get('stream_detail', []):
                if stream['name'] == f'KV_{self.bucket}':
                    return stream | {'account': account['name']}
        raise RuntimeError(f'{self.id} has no replica of bucket {self.bucket}')

    def led(self, account):
        """Yield the step-down subject of every other replicated group that this node leads."""
        def is_led(group):
            return group.get('cluster', {}).get('leader') == self.id and group['cluster'].get('replicas')

        details = self.get(f'/jsz?acc={account}&consumers=1')[1].get('account_details', [])
        for stream in (stream for each in details for stream in each.get('stream_detail', [])):
            if is_led(stream) and stream['name'] != f'KV_{self.bucket}':
                yield f'$JS.API.STREAM.LEADER.STEPDOWN.{stream["name"]}'
            for consumer in filter(is_led, stream.get('consumer_detail', [])):
                yield f'$JS.API.CONSUMER.LEADER.STEPDOWN.{stream["name"]}.{consumer["name"]}'


def observe(question):
    node = Node(question)
    about = node.get('/varz')[1]
    if about['server_name'] != node.id:
        raise RuntimeError(f'the server at {node.monitor} is {about["server_name"]}, not {node.id}')
    stream = node.stream()
    group = stream['stream_raft_group']  # S-R3F-<random>: generated with the bucket and identical on all nodes.
    raft = next(iter(node.get(f'/raftz?group={group}&acc={stream["account"]}')[1].values()))[group]
    leader = stream.get('cluster', {}).get('leader')
    state = raft['state'].upper()
    answer = {
        'cluster': group,
        'version': about['version'],
        'role': 'primary' if state == 'LEADER' else 'replica' if state == 'FOLLOWER' and leader else 'none',
        'epoch': raft['term'],
        'applied': raft['applied'],
        'committed': raft['committed'],
        'serving': node.get('/healthz')[0] == 200,
        'leads': len(list(node.led(stream['account']))),
    }
    if answer['role'] == 'replica':
        answer['follows'] = leader
    voters = [node.id] + [peer['name'] for peer in raft['peers'].values()]
    if all(voters):  # A peer has no name if it has been down since this node started.
        answer['voters'] = sorted(voters)
    for tag in about.get('tags', []):  # The node is started with the tag pid:<process ID>. See cluster.yaml.
        if tag.startswith('pid:'):
            answer['pid'] = int(tag[4:])
    return answer


def subject(bucket, key):
    if '' in key.split('/'):
        raise Refused(f'{key!r} is not a valid bucket key')
    return f'$KV.{bucket}.' + key.replace('.', '=').replace('/', '.')


def one_by_one(change, items):
    """Apply the changes in order. After the first change succeeds, a failure can no longer be reported as refused."""
    for number, item in enumerate(items):
        try:
            change(*item)
        except Refused as error:
            if number:
                raise RuntimeError(f'failed after {number} of {len(items)} changes: {error}') from error
            raise


def write(question):
    node, bucket = Nats(question['node']['address']), question['parameters']['bucket']
    one_by_one(node.put, [(subject(bucket, key), value) for key, value in question['entries']])
    return {'acknowledged': True}


def above(bucket, prefix):
    """Return the subject for the complete segments of the prefix, with a trailing dot."""
    segments = prefix.rpartition('/')[0]
    return (subject(bucket, segments) if segments else f'$KV.{bucket}') + '.'


def scan(node, bucket, below):
    """Return {subject: (sequence, value)} for all subjects under `below`. One replica of the bucket
    serves the request: the local replica, if it is available."""
    found, start = {}, 1
    while True:
        ask = {'seq': start, 'next_by_subj': below + '>', 'batch': 1_000_000}
        node.publish(f'$JS.API.DIRECT.GET.KV_{bucket}', json.dumps(ask))
        while not (answer := node.message())[0]:
            start = int(answer[1]['Nats-Sequence']) + 1
            found[answer[1]['Nats-Subject']] = (start - 1, answer[2])
        if answer[0].startswith('404') or answer[0].startswith('204') and answer[1]['Nats-Num-Pending'] == '0':
            return found
        if not answer[0].startswith('204'):
            raise RuntimeError(f'bucket {bucket}: {answer[0]}')


def read(question):
    node, bucket, prefix = Nats(question['node']['address']), question['parameters']['bucket'], question['prefix']
    below = above(bucket, prefix)
    if question['stale']:
        # Another replica may serve the request, so keep only the sequence numbers that this node has stored.
        own = Node(question).stream()['state']['last_seq']
        found = {name: entry for name, entry in scan(node, bucket, below).items() if entry[0] <= own}
    else:
        # JetStream has no linearizable reads: a partitioned leader can return stale data. Commit a
        # marker through the quorum, then repeat the read until the result includes the marker.
        mark = node.put(below + '~read', '')
        while (found := scan(node, bucket, below)).get(below + '~read', (0,))[0] < mark:
            time.sleep(0.01)
    cut = len(f'$KV.{bucket}.')
    keys = ((name[cut:].replace('.', '/').replace('=', '.'), value) for name, (_, value) in found.items())
    return {'entries': [[key, value] for key, value in keys if key.startswith(prefix) and '~' not in key]}


def erase(question):
    node, bucket, prefix = Nats(question['node']['address']), question['parameters']['bucket'], question['prefix']
    below = above(bucket, prefix)
    begin = below + prefix.rpartition('/')[2].replace('.', '=')
    tops = {below + name[len(below):].split('.')[0] for name in scan(node, bucket, below) if name.startswith(begin)}
    filters = [below + '>'] if begin == below else [top + end for top in tops for end in ('', '.>')]

    def purge(name):
        answer = node.request(f'$JS.API.STREAM.PURGE.KV_{bucket}', json.dumps({'filter': name}))
        if not answer.get('success'):
            raise RuntimeError(f'could not purge {name}: {answer}')

    one_by_one(purge, [(name,) for name in filters])
    return {}


def transfer(question):
    to = question['to']
    if Node(question).stream().get('cluster', {}).get('leader') == to:
        return {}
    name = f'$JS.API.STREAM.LEADER.STEPDOWN.KV_{question["parameters"]["bucket"]}'
    answer = Nats(question['node']['address']).request(name, json.dumps({'placement': {'preferred': to}}))
    if not answer.get('success'):
        raise RuntimeError(f'leader step-down failed: {answer}')
    return {}


def drain(question):
    node, client = Node(question), Nats(question['node']['address'])
    for name in node.led(node.stream()['account']):
        if not (answer := client.request(name, '')).get('success'):
            raise RuntimeError(f'{name}: {answer}')
    return {}


def describe(_):
    return {
        'protocol': 1,
        'system': 'nats',
        'verbs': ['observe', 'write', 'read', 'erase', 'transfer', 'drain'],
        'acknowledges': 'quorum',
        'atomicWrites': False,  # Each entry is a separate message.
        'releases': {'series': 2, 'order': ['2.11', '2.12', '2.14', '2.15']},  # NATS skipped 2.13.
    }


if __name__ == '__main__':
    verbs = {f.__name__: f for f in (describe, observe, write, read, erase, transfer, drain)}
    try:
        result = verbs[sys.argv[-1]](json.load(sys.stdin))
    except Refused as error:
        result = {'refused': str(error)}
    except Exception as error:  # The outcome is unknown, so exit with an error.
        sys.exit(f'{type(error).__name__}: {error}')
    print(json.dumps(result))
