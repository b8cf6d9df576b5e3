#!/usr/bin/env python3
"""rollgate's adapter for NATS JetStream, tried with 2.11 and 2.12: Python 3.9 or later, standard library only.
Clients log in by a token, or not at all; it has no TLS.

JetStream has no primary of the whole: every stream has its own raft group, and another (the meta
group) decides about streams and consumers alone. What clients wait for is the stream that they write
to, so here the PRIMARY IS THE LEADER OF ONE STREAM, that of the KV bucket `parameters.bucket`; role,
epoch, applied, voters are those of its raft group. The other groups have the same three nodes as
voters. `drain` lets a node step down from the streams and consumers of the bucket's account; the meta
group and those of other accounts it hands over when it is stopped by SIGTERM. /healthz (field `serving`)
is fine only when its copies of ALL streams and consumers are current.

Keys: `rollgate/a/b` is the subject `$KV.<bucket>.rollgate.a.b`; a dot of a key becomes `=`.
"""
import json, os, random, socket, sys, time

DEADLINE = time.monotonic() + 60  # rollgate ends the adapter itself, after `answerWithin` or later


class Refused(Exception):
    """Nothing was changed, for sure."""


def connect(address):
    host, port = address.rsplit(':', 1)
    return socket.create_connection((host.strip('[]'), int(port)), left())


def left():
    if (rest := DEADLINE - time.monotonic()) <= 0:
        raise TimeoutError('no answer in time')
    return rest


class Nats:
    """One connection to one node, one request at a time."""

    def __init__(self, address):
        try:
            self.socket = connect(address)
        except ConnectionRefusedError as error:
            raise Refused(f'{address} refuses connections') from error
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
        """The next answer: (status, headers, data)."""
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
        if status.startswith('503'):  # no responders: it was delivered to nobody
            raise Refused(f'nobody answers on {subject}: no leader now')
        return json.loads(answer)

    def put(self, subject, value):
        answer = self.request(subject, value)
        if 'seq' not in answer:  # some of these errors come from one copy alone: not known
            raise RuntimeError(f'{subject}: {answer}')
        return answer['seq']


class Node:
    """What the node says of itself on its monitoring port."""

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
        raise RuntimeError(f'{self.id} has no copy of the bucket {self.bucket}')

    def led(self, account):
        """The subjects by which it steps down from the other groups that it leads, as far as they have replicas."""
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
        raise RuntimeError(f'{node.monitor} is {about["server_name"]}, not {node.id}')
    stream = node.stream()
    group = stream['stream_raft_group']  # S-R3F-<random>: made with the bucket, the same on all nodes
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
    if all(voters):  # the name of a node that was away since this one started is not known
        answer['voters'] = sorted(voters)
    for tag in about.get('tags', []):  # the node is started with the tag pid:<its process id>, see cluster.yaml
        if tag.startswith('pid:'):
            answer['pid'] = int(tag[4:])
    return answer


def subject(bucket, key):
    if '' in key.split('/'):
        raise Refused(f'{key!r} is no key of a bucket')
    return f'$KV.{bucket}.' + key.replace('.', '=').replace('/', '.')


def one_by_one(change, items):
    """Only the first can be refused: after it, something was changed."""
    for number, item in enumerate(items):
        try:
            change(*item)
        except Refused as error:
            if number:
                raise RuntimeError(f'{number} of {len(items)} were done, then: {error}') from error
            raise


def write(question):
    node, bucket = Nats(question['node']['address']), question['parameters']['bucket']
    one_by_one(node.put, [(subject(bucket, key), value) for key, value in question['entries']])
    return {'acknowledged': True}


def above(bucket, prefix):
    """The subject of the prefix's whole segments, with a dot at its end."""
    segments = prefix.rpartition('/')[0]
    return (subject(bucket, segments) if segments else f'$KV.{bucket}') + '.'


def scan(node, bucket, below):
    """What begins with this subject: {subject: (sequence, value)}. One copy of the bucket answers, the
    node's own where it can serve."""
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
        # Another copy may answer. What has a sequence that this node has stored is in its own copy too.
        own = Node(question).stream()['state']['last_seq']
        found = {name: entry for name, entry in scan(node, bucket, below).items() if entry[0] <= own}
    else:
        # JetStream has no linearizable read: a leader that was cut off answers from its copy. So a
        # mark is written, by the quorum, and a copy counts once it shows that mark.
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
            raise RuntimeError(f'purge of {name}: {answer}')

    one_by_one(purge, [(name,) for name in filters])
    return {}


def transfer(question):
    to = question['to']
    if Node(question).stream().get('cluster', {}).get('leader') == to:
        return {}
    name = f'$JS.API.STREAM.LEADER.STEPDOWN.KV_{question["parameters"]["bucket"]}'
    answer = Nats(question['node']['address']).request(name, json.dumps({'placement': {'preferred': to}}))
    if not answer.get('success'):
        raise RuntimeError(f'stepdown: {answer}')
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
        'atomicWrites': False,  # one message for each entry
        'releases': {'series': 2, 'order': ['2.11', '2.12', '2.14', '2.15']},  # there is no 2.13
    }


if __name__ == '__main__':
    verbs = {f.__name__: f for f in (describe, observe, write, read, erase, transfer, drain)}
    try:
        result = verbs[sys.argv[-1]](json.load(sys.stdin))
    except Refused as error:
        result = {'refused': str(error)}
    except Exception as error:  # not known: say why, and claim nothing
        sys.exit(f'{type(error).__name__}: {error}')
    print(json.dumps(result))
