#!/usr/bin/env python3
"""rollgate adapter for Valkey Cluster, tested with 9.0 and 9.1. Requires resp.py in the same directory.

Each shard is a `group` in the cluster file. The primary is the node that owns the shard's hash slots.

rollgate writes to a single sorted set per shard, `rollgate:{N}`, where N is the lowest number that hashes to one of
the shard's slots. Each member has the form `key value`, so a prefix read is a range query. No other key is accessed.
"""
import socket, time
from binascii import crc_hqx

from resp import Refused, ServerError, connect, fields, left, serve, unchanged

PAGE = 1000  # Entries per command. Each command blocks the server while it runs.
SETTINGS = ('appendonly', 'save', 'min-replicas-to-write', 'cluster-allow-replica-migration', 'cluster-migration-barrier')
# Commands that `observe` checks with ACL DRYRUN, so that a missing permission is found before the run starts.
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
        # The matching node in the cluster file, or None.
        self.node = question['node'] if 'myself' in self.flags else in_file(question, self.address, hostname)


class Cluster:
    """The cluster topology as reported by one node."""

    def __init__(self, text, question):
        self.members = [Member(line, question) for line in text.splitlines()]
        self.me = next(m for m in self.members if 'myself' in m.flags)
        owner = self.me.primary if 'slave' in self.me.flags else self.me.name
        self.primary = next((m for m in self.members if m.name == owner and m.leads), None)

    def replicas_of(self, primary):
        return [m for m in self.members if m.primary == primary.name]


_addresses = {}


def in_file(question, address, hostname=''):
    """Return the node in the cluster file that announces this address, or None."""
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
                continue  # The error is reported when that node is observed.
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
    # Atomic slot migration and this command were added in Valkey 9.0.
    if isinstance(migrations, ServerError) and 'unknown subcommand' in str(migrations):
        migrations = []
    lacking = [str(a) for a in (settings, migrations, *rights) if not isinstance(a, list) and a != 'OK']
    settings = pairs(settings) if isinstance(settings, list) else None
    migrations = [pairs(job) for job in migrations] if isinstance(migrations, list) else []

    primary = cluster.primary
    answer = {
        'cluster': shard,
        'pid': int(info['process_id']),
        # Every Valkey version reports redis_version:7.2.4.
        'version': info.get('valkey_version') or info['redis_version'],
        'role': 'none' if not primary else 'primary' if primary is cluster.me else 'replica',
        'serving': state == 'ok' and info['loading'] == '0',
        'inSync': primary is cluster.me,
    }
    if primary:
        answer['epoch'] = primary.epoch
    theirs, silence = None, 'the primary of this node is unknown or is not in the cluster file'
    if primary is cluster.me:
        theirs, answer['lag'] = info, 0
    elif primary and primary.node:
        answer['follows'] = primary.node['id']
        try:
            # Use a short timeout, so that a hung primary does not make its replicas appear to be down.
            within = left() / 3
            asked = [('INFO', 'replication'), ('CONFIG', 'GET', 'min-replicas-to-write')]
            text, setting = connect(primary.node['address'], within).pipeline(asked, within=within)
            theirs = {**fields(text), **pairs(setting)}
        except (OSError, ServerError) as error:
            silence = f'could not query the primary: {error}'
        if theirs and (lag := lag_behind(theirs, node)) is not None:
            answer.update(inSync=True, lag=lag)
    if theirs and settings:
        least = max(int(one.get('min-replicas-to-write', 0)) for one in (theirs, settings))
        answer['stop'] = stop_safety(question, cluster, theirs, least)
    else:
        answer['stop'] = {'safe': False, 'why': silence if settings else 'could not read the node configuration'}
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
    """Return the lag in bytes behind the given primary offset, or None if the replica is not streaming from that primary."""
    for _ in range(5):
        own = replica.info('replication')
        linked = own.get('master_link_status') == 'up' and own['master_sync_in_progress'] == '0'
        if not linked or theirs['role'] != 'master' or own['master_replid'] != theirs['master_replid']:
            return None
        if (lag := int(theirs['master_repl_offset']) - int(own['slave_repl_offset'])) <= 0:
            return 0
        time.sleep(0.01)  # Under load, some data is always in transit.
    return lag


def stop_safety(question, cluster, theirs, least):
    """Decide from the primary's replica list whether this node can be stopped. Replicas report to the primary once per second."""
    lines = [value for name, value in theirs.items() if name[:5] == 'slave' and name[5:].isdigit()]
    replicas = [dict(part.split('=', 1) for part in line.split(',')) for line in lines]
    good = [in_file(question, f'{r["ip"]}:{r["port"]}') for r in replicas if r['state'] == 'online' and int(r['lag']) <= 2]
    me = question['node']
    if cluster.me.leads:
        remain = max(0, len(good) - 1)  # One replica becomes the new primary.
    else:  # A replica with an unrecognized address could be this node.
        remain = len(good) - (me in good or None in good)
    why = f'stopping {me["id"]} would leave its shard with {remain} replica{"s" * (remain != 1)} in sync'
    if cluster.me.leads and not good:
        return {'safe': False, 'why': f'no replica of {me["id"]} is in sync'}
    if remain < least:
        return {'safe': False, 'why': f'{why}, so the primary would reject writes (min-replicas-to-write is {least})'}
    if remain == 0:
        return {'safe': False, 'why': f'{why}, so new writes would exist only on the primary', 'acceptAs': 'sole-replica-down'}
    return {'safe': True, 'why': why}


# An entry in `obstacles` blocks every shard. A stopped replica is not reported here, because the run itself stops replicas.


def of_cluster(cluster, state):
    """Yield cluster-wide blockers. Every node uses the same text, so that rollgate reports each blocker once."""
    if state != 'ok':
        yield 'CLUSTER_DOWN', f'a node reports cluster_state:{state}', 'Recover the primaries that CLUSTER NODES shows as failed.'
    if foreign := sorted(f'{m.address} ({m.name})' for m in cluster.members if not m.node):
        yield (
            'NODE_NOT_IN_FILE',
            f'some cluster nodes are not listed in the cluster file: {", ".join(foreign)}',
            'Add the nodes to the cluster file, or remove them with CLUSTER FORGET. If a listed node announces a different address, add that address to parameters.announced.',
        )
    voters = [m for m in cluster.members if m.leads]
    there = [m for m in voters if m.link == 'connected' and not m.flags & {'fail', 'fail?'}]
    if len(there) <= len(voters) // 2:
        yield (
            'TOO_FEW_VOTERS',
            f'a failover requires a majority of the primaries, but only {len(there)} of {len(voters)} can be reached',
            'Recover the unreachable primaries.',
        )


def of_node(question, cluster, info, migrations, lacking):
    me = question['node']['id']
    if info.get('master_sync_in_progress') == '1':
        yield 'FULL_SYNC', f'{me} is performing a full resynchronization from its primary', 'Wait for the resynchronization to finish.'
    running = [job['slot_ranges'] for job in migrations if job['state'] not in ('success', 'failed', 'cancelled')]
    if moving := cluster.me.moving + running:
        yield (
            'SLOT_MIGRATION',
            f'hash slots are being migrated to or from {me}: {" ".join(moving)}',
            'Wait for the slot migration to finish. To repair an interrupted migration, run valkey-cli --cluster fix.',
        )
    if lacking:
        yield 'RIGHT_LACKING', f'missing ACL permissions on {me}: {"; ".join(dict.fromkeys(lacking))}', 'Grant the permissions on every node with ACL SETUSER.'


def of_settings(question, cluster, settings):
    me = question['node']['id']
    if settings['appendonly'] == 'no' and not settings['save']:
        yield (
            'NO_PERSISTENCE',
            f'{me} has persistence disabled; if it crashes as the primary and restarts before a failover, its replicas copy its empty dataset',
            'Enable "appendonly" or "save", unless the cluster is a cache whose data you can afford to lose.',
            'no-persistence',
        )
    # Valkey migrates a spare replica to any primary that has no working replicas.
    if settings['cluster-allow-replica-migration'] == 'yes' and cluster.primary and not cluster.me.leads:
        spare = len(cluster.replicas_of(cluster.primary)) > max(1, int(settings['cluster-migration-barrier']))
        if spare and any(m.leads and len(cluster.replicas_of(m)) == 1 for m in cluster.members):
            yield (
                'REPLICA_MAY_MIGRATE',
                f'{me} could migrate to another shard while the only replica in that shard is being upgraded',
                'Set cluster-allow-replica-migration to "no" on all nodes, both at runtime and in the configuration files.',
            )


# ---- write, read, erase

_routes = {}  # Maps a node to its primary and its shard's key. A session caches these routes, as a cluster client does.


def key_of(cluster):
    if not cluster.primary:
        raise Refused(f'{cluster.me.node["id"]} has no known primary that owns hash slots')
    number = 0
    while not any(low <= crc_hqx(b'%d' % number, 0) % 16384 <= high for low, high in cluster.primary.slots):
        number += 1
    return f'rollgate:{{{number}}}'


def route(question, through):
    cluster = Cluster(connect(through['address']).call('CLUSTER', 'NODES'), {**question, 'node': through})
    key = key_of(cluster)
    if not cluster.primary.node:
        raise Refused(f'the primary {cluster.primary.address} is not listed in the cluster file')
    return cluster.primary.node, key


def on_primary(question, commands):
    """Run `commands(key)` as one transaction on the shard's primary, and return the reply to the last command."""
    asked = through = question['node']
    for attempt in range(10):
        with unchanged():
            primary, key = _routes.pop(asked['id'], None) or route(question, through)
            link = connect(primary['address'])
        begun, *queued, done = link.pipeline([('MULTI',), *commands(key), ('EXEC',)], errors=True)
        # If MULTI failed, the commands ran individually, so the request cannot be reported as refused.
        for answer in [begun, *(done if isinstance(done, list) else ())]:
            if isinstance(answer, ServerError):
                raise answer
        if isinstance(done, list):
            _routes[asked['id']] = primary, key
            return done[-1]
        error = next(answer for answer in (*queued, done) if isinstance(answer, ServerError))
        if error.code != 'MOVED':
            break
        through = primary  # Query the old primary for the new topology.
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
    """Yield pages of the members whose key starts with the prefix."""
    low, high = f'[{question["prefix"]}', f'({question["prefix"]}\x7f'
    if stale:
        node = connect(question['node']['address'])
        own = key_of(Cluster(node.pipeline([('READONLY',), ('CLUSTER', 'NODES')])[1], question))
    while True:
        rest = (low, high, 'BYLEX', 'LIMIT', 0, PAGE)
        if stale:
            page = node.call('ZRANGE', own, *rest)
        else:
            # During a failover, the old primary pauses writes but still serves reads, which can be stale once the new
            # primary is active. Adding a no-op write to the transaction pauses the read as well.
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
            raise RuntimeError(f'erase failed partway (entries deleted: {erased}): {error}') from error
        raise
    return {}


# ---- transfer


def transfer(question):
    """Run CLUSTER FAILOVER. The primary pauses writes, the replica catches up, and the primaries elect the replica."""
    old, to = question['node'], question['to']
    candidate = next((node for node in question['cluster']['nodes'] if node['id'] == to), None)
    if not candidate:
        raise Refused(f'{to} is not listed in the cluster file')
    with unchanged():
        link = connect(candidate['address'])
        cluster = Cluster(link.call('CLUSTER', 'NODES'), {**question, 'node': candidate})
        if cluster.me.leads and candidate['group'] == old['group']:
            return {}
        if not cluster.primary or cluster.primary.node != old:
            raise Refused(f'{to} is not a replica of {old["id"]}')
        # Clients would be paused for as long as the replica takes to catch up.
        if lag_behind(connect(old['address']).info('replication'), link) is None:
            raise Refused(f'{to} is not in sync with {old["id"]}')
        name = 'cluster-manual-failover-timeout'  # Not configurable before Valkey 8.1.
        patience = int(pairs(link.call('CONFIG', 'GET', name)).get(name, 5000))
    try:
        link.call('CLUSTER', 'FAILOVER')
    except ServerError as error:
        raise Refused(str(error)) from error
    given_up = time.monotonic() + patience / 1000
    while link.info('replication')['role'] != 'master':
        if time.monotonic() > given_up:
            raise TimeoutError(f'{to} did not become the primary within {patience} ms; check its server log for replication lag or missing votes')
        time.sleep(0.01)
    return {}


def describe(_):
    return {
        'protocol': 1,
        'system': 'valkey',
        'verbs': ['observe', 'write', 'read', 'erase', 'transfer', 'session'],
        'acknowledges': 'primary',
        'lagUnit': 'bytes',
        'atomicWrites': True,  # Each write is one transaction on one key.
        'releases': {'series': 1},  # Valkey releases with the same major version have compatible data files.
    }


if __name__ == '__main__':
    serve({verb.__name__: verb for verb in (describe, observe, write, read, erase, transfer)})
