#!/usr/bin/env python3
"""rollgate's adapter for Valkey Cluster, tried with 9.0 and 9.1. It needs resp.py beside it.

Each shard is a group of the cluster file. Its primary is the node that owns its slots.

All that rollgate writes to a shard is ONE sorted set, `rollgate:{N}`, with the first N that falls into a slot of
that shard. Its members are `key value`, so a prefix is a range of it: no other key is ever looked at.
"""
import socket, time
from binascii import crc_hqx

from resp import Refused, ServerError, connect, fields, left, serve, unchanged

PAGE = 1000  # entries for one command: the server does nothing else meanwhile
SETTINGS = ('appendonly', 'save', 'min-replicas-to-write', 'cluster-allow-replica-migration', 'cluster-migration-barrier')
# What a look does not try itself, and would be missed only in the middle of a run.
RIGHTS = (
    ('CLUSTER', 'FAILOVER'), ('READONLY',), ('MULTI',), ('EXEC',), ('ZADD', 'rollgate:{0}', 0, 'x'),
    ('ZRANGE', 'rollgate:{0}', '-', '+', 'BYLEX'), ('ZREMRANGEBYLEX', 'rollgate:{0}', '-', '+'),
)


class Member:
    """One line of CLUSTER NODES."""

    def __init__(self, line, question):
        self.name, where, flags, self.primary, _, _, epoch, self.link, *slots = line.split()
        self.flags, self.epoch = set(flags.split(',')), int(epoch)
        self.address = where.partition('@')[0]
        self.moving = [slot for slot in slots if slot[0] == '[']
        self.slots = [(int(s.partition('-')[0]), int(s.rpartition('-')[2])) for s in slots if s[0] != '[']
        self.leads = 'master' in self.flags and bool(self.slots)
        hostname = (where.split(',') + [''])[1]
        # Its entry of the cluster file, or None.
        self.node = question['node'] if 'myself' in self.flags else in_file(question, self.address, hostname)


class Cluster:
    """The cluster as one node sees it."""

    def __init__(self, text, question):
        self.members = [Member(line, question) for line in text.splitlines()]
        self.me = next(m for m in self.members if 'myself' in m.flags)
        owner = self.me.primary if 'slave' in self.me.flags else self.me.name
        self.primary = next((m for m in self.members if m.name == owner and m.leads), None)

    def replicas_of(self, primary):
        return [m for m in self.members if m.primary == primary.name]


_addresses = {}


def in_file(question, address, hostname=''):
    """The node of the cluster file that the cluster knows by this address."""
    ip, _, port = address.rpartition(':')
    nodes, announced = question['cluster']['nodes'], question['parameters'].get('announced', {})
    places = [(node, *announced.get(node['id'], node['address']).rsplit(':', 1)) for node in nodes]
    hosts = [(node, host.strip('[]')) for node, host, its_port in places if its_port == port]
    for node, host in hosts:
        if host in (ip, hostname):
            return node
    for node, host in hosts:
        if host not in _addresses:
            try:
                _addresses[host] = {found[4][0] for found in socket.getaddrinfo(host.encode(), None)}
            except socket.gaierror:
                continue  # a look at that node says why
        if ip in _addresses[host]:
            return node
    return None


# ---- observe


def observe(question):
    node = connect(question['node']['address'])
    sections = ('server', 'persistence', 'replication')
    asked = [('INFO', *sections), ('CLUSTER', 'NODES'), ('CLUSTER', 'INFO'), ('CLUSTER', 'MYSHARDID')]
    info, nodes, state, shard = node.pipeline(asked)
    info, cluster, state = fields(info), Cluster(nodes, question), fields(state)['cluster_state']
    settings, migrations, *rights = node.pipeline(
        [('CONFIG', 'GET', *SETTINGS), ('CLUSTER', 'GETSLOTMIGRATIONS')]
        + [('ACL', 'DRYRUN', node.user, *command) for command in RIGHTS],
        errors=True,
    )
    # Servers before Valkey 9.0 have no such migrations, and do not know the command.
    if isinstance(migrations, ServerError) and 'unknown subcommand' in str(migrations):
        migrations = []
    lacking = [str(a) for a in (settings, migrations, *rights) if not isinstance(a, list) and a != 'OK']
    settings = pairs(settings) if isinstance(settings, list) else None
    migrations = [pairs(job) for job in migrations] if isinstance(migrations, list) else []

    primary = cluster.primary
    answer = {
        'cluster': shard,
        'pid': int(info['process_id']),
        # Valkey says redis_version:7.2.4, whatever it is.
        'version': info.get('valkey_version') or info['redis_version'],
        'role': 'none' if not primary else 'primary' if primary is cluster.me else 'replica',
        'serving': state == 'ok' and info['loading'] == '0',
        'inSync': primary is cluster.me,
    }
    if primary:
        answer['epoch'] = primary.epoch
    theirs, silence = None, 'it knows of no primary in the cluster file'
    if primary is cluster.me:
        theirs, answer['lag'] = info, 0
    elif primary and primary.node:
        answer['follows'] = primary.node['id']
        try:
            # A primary that hangs must not make its replicas look dead.
            within = left() / 3
            asked = [('INFO', 'replication'), ('CONFIG', 'GET', 'min-replicas-to-write')]
            text, setting = connect(primary.node['address'], within).pipeline(asked, within=within)
            theirs = {**fields(text), **pairs(setting)}
        except (OSError, ServerError) as error:
            silence = f'its primary cannot be asked: {error}'
        if theirs and (lag := lag_behind(theirs, node)) is not None:
            answer.update(inSync=True, lag=lag)
    if theirs and settings:
        least = max(int(one.get('min-replicas-to-write', 0)) for one in (theirs, settings))
        answer['stop'] = stop_safety(question, cluster, theirs, least)
    else:
        answer['stop'] = {'safe': False, 'why': silence if settings else 'its settings cannot be read'}
    found = [
        *of_cluster(cluster, state),
        *of_node(question, cluster, info, migrations, lacking),
        *(of_settings(question, cluster, settings) if settings else ()),
    ]
    answer['obstacles'] = [dict(zip(('code', 'message', 'remedy', 'acceptAs'), (code, seen[:2000], *rest))) for code, seen, *rest in found]
    return answer


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


def lag_behind(theirs, replica):
    """Bytes that the replica lacks of what its primary has just said; None: it does not get that stream."""
    for _ in range(5):
        own = replica.info('replication')
        linked = own.get('master_link_status') == 'up' and own['master_sync_in_progress'] == '0'
        if not linked or theirs['role'] != 'master' or own['master_replid'] != theirs['master_replid']:
            return None
        if (lag := int(theirs['master_repl_offset']) - int(own['slave_repl_offset'])) <= 0:
            return 0
        time.sleep(0.01)  # under load the last bytes are always on their way
    return lag


def stop_safety(question, cluster, theirs, least):
    """By the primary's list of its replicas. Each of them reports to it once a second."""
    lines = [value for name, value in theirs.items() if name[:5] == 'slave' and name[5:].isdigit()]
    replicas = [dict(part.split('=', 1) for part in line.split(',')) for line in lines]
    good = [in_file(question, f'{r["ip"]}:{r["port"]}') for r in replicas if r['state'] == 'online' and int(r['lag']) <= 2]
    me = question['node']
    if cluster.me.leads:
        remain = max(0, len(good) - 1)  # one of them takes over
    else:  # one whose address is not that of the file may be this node
        remain = len(good) - (me in good or None in good)
    why = f'without {me["id"]} the primary of its shard has {remain} replica{"s" * (remain != 1)} in sync'
    if cluster.me.leads and not good:
        return {'safe': False, 'why': f'no replica of {me["id"]} is in sync'}
    if remain < least:
        return {'safe': False, 'why': f'{why}, and refuses writes with fewer than {least} (min-replicas-to-write)'}
    if remain == 0:
        return {'safe': False, 'why': f'{why}, so no copy of it exists meanwhile', 'acceptAs': 'sole-replica-down'}
    return {'safe': True, 'why': why}


# Obstacles hold every shard. None of them is a replica that is down: the run itself does that.


def of_cluster(cluster, state):
    """In the same words on all nodes, so that it is told once."""
    if state != 'ok':
        yield 'CLUSTER_DOWN', f'a node says cluster_state:{state}', 'Bring back the primaries that CLUSTER NODES shows as failed.'
    if foreign := sorted(f'{m.address} ({m.name})' for m in cluster.members if not m.node):
        yield (
            'NODE_NOT_IN_FILE',
            f'the cluster has nodes that the cluster file has not: {", ".join(foreign)}',
            'Add them to the file, or CLUSTER FORGET them. Is it a node of the file by another address, name that in parameters.announced.',
        )
    voters = [m for m in cluster.members if m.leads]
    there = [m for m in voters if m.link == 'connected' and not m.flags & {'fail', 'fail?'}]
    if len(there) <= len(voters) // 2:
        yield (
            'TOO_FEW_VOTERS',
            f'{len(there)} of {len(voters)} primaries can be reached, and a failover needs the votes of most',
            'Bring the other primaries back.',
        )


def of_node(question, cluster, info, migrations, lacking):
    me = question['node']['id']
    if info.get('master_sync_in_progress') == '1':
        yield 'FULL_SYNC', f'{me} is getting a full copy from its primary', 'Wait until it has it.'
    running = [job['slot_ranges'] for job in migrations if job['state'] not in ('success', 'failed', 'cancelled')]
    if moving := cluster.me.moving + running:
        yield (
            'SLOT_MIGRATION',
            f'slots are being moved from or to {me}: {" ".join(moving)}',
            'Let the migration end; valkey-cli --cluster fix ends one that was left half done.',
        )
    if lacking:
        yield 'RIGHT_LACKING', f'on {me}: {"; ".join(dict.fromkeys(lacking))}', 'Grant it by ACL SETUSER, on every node.'


def of_settings(question, cluster, settings):
    me = question['node']['id']
    if settings['appendonly'] == 'no' and not settings['save']:
        yield (
            'NO_PERSISTENCE',
            f'{me} keeps nothing on disk: if it crashes as a primary and is started again before a failover, it is empty, and its replicas copy that',
            'Set appendonly or save, unless it is a cache that may be emptied.',
            'no-persistence',
        )
    # A replica leaves for a primary that has lost its last one, if its own keeps enough.
    if settings['cluster-allow-replica-migration'] == 'yes' and cluster.primary and not cluster.me.leads:
        spare = len(cluster.replicas_of(cluster.primary)) > max(1, int(settings['cluster-migration-barrier']))
        if spare and any(m.leads and len(cluster.replicas_of(m)) == 1 for m in cluster.members):
            yield (
                'REPLICA_MAY_MIGRATE',
                f'{me} may move to another shard while the only replica of that one is upgraded',
                'Set cluster-allow-replica-migration no on all nodes, also in their files.',
            )


# ---- write, read, erase

_routes = {}  # node → the address of its primary and the key of its shard, which a session keeps as clients do


def key_of(cluster):
    if not cluster.primary:
        raise Refused(f'{cluster.me.node["id"]} knows of no primary with slots')
    number = 0
    while not any(low <= crc_hqx(b'%d' % number, 0) % 16384 <= high for low, high in cluster.primary.slots):
        number += 1
    return f'rollgate:{{{number}}}'


def route(question, through):
    cluster = Cluster(connect(through['address']).call('CLUSTER', 'NODES'), {**question, 'node': through})
    key = key_of(cluster)
    if not cluster.primary.node:
        raise Refused(f'the primary {cluster.primary.address} is no node of the cluster file')
    return cluster.primary.node, key


def on_primary(question, commands):
    """One transaction on the primary of the node's shard, `commands(key)`; the answer of its last command."""
    asked = through = question['node']
    for attempt in range(10):
        with unchanged():
            primary, key = _routes.pop(asked['id'], None) or route(question, through)
            link = connect(primary['address'])
        begun, *queued, done = link.pipeline([('MULTI',), *commands(key), ('EXEC',)], errors=True)
        # Without a transaction the commands were done one by one.
        for answer in [begun, *(done if isinstance(done, list) else ())]:
            if isinstance(answer, ServerError):
                raise answer
        if isinstance(done, list):
            _routes[asked['id']] = primary, key
            return done[-1]
        error = next(answer for answer in (*queued, done) if isinstance(answer, ServerError))
        if error.code != 'MOVED':
            break
        through = primary  # it knows who has taken over
        time.sleep(0.002 * attempt)
    raise Refused(str(error))


def write(question):
    def commands(key):
        for name, value in question['entries']:
            yield 'ZREMRANGEBYLEX', key, f'[{name} ', f'({name}!'
            yield 'ZADD', key, 0, f'{name} {value}'

    on_primary(question, commands)
    return {'acknowledged': True}


def pages(question, stale):
    """The members whose key begins with the prefix."""
    low, high = f'[{question["prefix"]}', f'({question["prefix"]}\x7f'
    if stale:
        node = connect(question['node']['address'])
        own = key_of(Cluster(node.pipeline([('READONLY',), ('CLUSTER', 'NODES')])[1], question))
    while True:
        rest = (low, high, 'BYLEX', 'LIMIT', 0, PAGE)
        if stale:
            page = node.call('ZRANGE', own, *rest)
        else:
            # A primary that hands over holds writes back, but answers reads until it hears of its successor, who
            # may have newer values by then. So the read comes with a write, which removes nothing.
            page = on_primary(question, lambda key: [('ZREMRANGEBYLEX', key, '(!', '(!'), ('ZRANGE', key, *rest)])
        if page:
            yield page
        if len(page) < PAGE:
            return
        low = f'[{page[-1].partition(" ")[0]}!'


def read(question):
    return {'entries': [member.split(' ', 1) for page in pages(question, question['stale']) for member in page]}


def erase(question):
    erased = 0
    try:
        for page in pages(question, stale=False):
            erased += on_primary(question, lambda key: [('ZREMRANGEBYLEX', key, f'[{page[0]}', f'[{page[-1]}')])
    except Refused as error:
        if erased:
            raise RuntimeError(f'{erased} entries were erased, then: {error}') from error
        raise
    return {}


# ---- transfer


def transfer(question):
    """CLUSTER FAILOVER: the primary holds writes, the heir waits for the last one, and the primaries elect it."""
    old, to = question['node'], question['to']
    heir = next((node for node in question['cluster']['nodes'] if node['id'] == to), None)
    if not heir:
        raise Refused(f'{to} is no node of the cluster file')
    with unchanged():
        link = connect(heir['address'])
        cluster = Cluster(link.call('CLUSTER', 'NODES'), {**question, 'node': heir})
        if cluster.me.leads and heir['group'] == old['group']:
            return {}
        if not cluster.primary or cluster.primary.node != old:
            raise Refused(f'{to} is no replica of {old["id"]}')
        # Clients would wait for as long as it takes to catch up.
        if lag_behind(connect(old['address']).info('replication'), link) is None:
            raise Refused(f'{to} is not in sync with {old["id"]}')
        name = 'cluster-manual-failover-timeout'  # before Valkey 8.1 it is no setting
        patience = int(pairs(link.call('CONFIG', 'GET', name)).get(name, 5000))
    try:
        link.call('CLUSTER', 'FAILOVER')
    except ServerError as error:
        raise Refused(str(error)) from error
    given_up = time.monotonic() + patience / 1000
    while link.info('replication')['role'] != 'master':
        if time.monotonic() > given_up:
            raise TimeoutError(f'{to} has not taken over within {patience} ms: its log says whether it lacked data or votes')
        time.sleep(0.01)
    return {}


def describe(_):
    return {
        'protocol': 1,
        'system': 'valkey',
        'verbs': ['observe', 'write', 'read', 'erase', 'transfer', 'session'],
        'acknowledges': 'primary',
        'lagUnit': 'bytes',
        'atomicWrites': True,  # one transaction on one key
        'releases': {'series': 1},  # the releases of one major version of Valkey read each other's files
    }


if __name__ == '__main__':
    serve({verb.__name__: verb for verb in (describe, observe, write, read, erase, transfer)})
