#!/usr/bin/env python3
"""rollgate adapter for primary-replica deployments of Valkey or Redis 7.0 or later, without cluster mode or Sentinel.
Requires resp.py in the same directory.

The servers provide no group ID or epoch, so the adapter stores both in a replicated key. Create the key once on each shard's primary:

    valkey-cli HSET rollgate:group id "$(uuidgen)" epoch 1

Enable persistence so that the key survives restarts. The adapter saves each role change with CONFIG REWRITE, so the nodes need write
permission on their configuration files, and configuration management must not restore an old `replicaof` setting. The cluster file must
list the addresses that the nodes use to reach each other. To redirect clients after a switchover, configure `routing` in the cluster file.
"""
import time

from resp import Refused, connect, left, serve, unchanged

GROUP, VALUES, KEYS = 'rollgate:group', 'rollgate:values', 'rollgate:keys'
HOLD = 3  # Maximum write pause in seconds. The server ends the pause automatically.


def address_of(question, node):
    return next(n['address'] for n in question['cluster']['nodes'] if n['id'] == node)


def upstream(info):
    return f'{info["master_host"]}:{info["master_port"]}' if info['role'] == 'slave' else None


def offset(node):
    return int(node.info('replication')['master_repl_offset'])


def setting(node, name):
    return node.call('CONFIG', 'GET', name)[1]


def observe(question):
    node = connect(question['node']['address'])
    info = node.info('server', 'replication', 'persistence')
    group, epoch = node.call('HMGET', GROUP, 'id', 'epoch')
    if group is None or epoch is None:
        raise RuntimeError(f'key {GROUP} does not exist; create it on the primary with HSET {GROUP} id "$(uuidgen)" epoch 1')
    answer = {
        'cluster': group,
        'pid': int(info['process_id']),
        'version': info.get('valkey_version', info['redis_version']),
        'role': 'replica' if upstream(info) else 'primary',
        'epoch': int(epoch),
        'serving': info['loading'] == '0',
        'inSync': info.get('master_link_status', 'up') == 'up',
        'obstacles': [],
    }
    if info['aof_enabled'] == '0' and setting(node, 'save') == '':
        message = f'{question["node"]["id"]} has persistence disabled and would lose all data on restart'
        answer['obstacles'].append({'code': 'NO_PERSISTENCE', 'message': message, 'remedy': 'Enable "appendonly" or "save".'})
    if not info['config_file']:
        message = f'{question["node"]["id"]} has no configuration file in which to save its role, so it would restart as a second primary'
        answer['obstacles'].append({'code': 'NO_CONFIG_FILE', 'message': message, 'remedy': 'Start the server with a writable configuration file.'})
    if setting(node, 'aclfile') == '':
        answer['obstacles'].append({
            'code': 'NO_ACL_FILE',
            'message': 'aclfile is not set, so CONFIG REWRITE saves ACL rules in the syntax of the running release, '
                       'which can prevent a rollback (Valkey 9.0 cannot load the rules that 9.1 writes)',
            'remedy': 'Define the users in an aclfile. This is optional for upgrades within one minor version.',
            'acceptAs': 'users-in-config',
        })
    primary = info
    # Any node may become the primary, so check this node's setting as well as the primary's.
    needed = int(setting(node, 'min-replicas-to-write'))
    if address := upstream(info):
        answer['follows'] = next((n['id'] for n in question['cluster']['nodes'] if n['address'] == address), address)
        try:
            source = connect(address, within=left() / 3)
            primary = source.info('replication', within=left() / 3)
            needed = max(needed, int(setting(source, 'min-replicas-to-write')))
            if setting(node, 'masterauth') and not setting(source, 'masterauth'):
                message = f'{answer["follows"]} has no masterauth setting, so it would be unable to replicate from a new primary'
                answer['obstacles'].append({'code': 'NO_MASTERAUTH', 'message': message, 'remedy': 'Set masterauth on the primary to the same value as on the replicas.'})
        except OSError:
            return answer  # The primary is unreachable, so `lag` and `stop` are unknown.
        if answer['inSync']:  # The primary's offset was read first, so the lag can reach 0 under load.
            answer['lag'] = max(0, int(primary['master_repl_offset']) - offset(node))
    online = sum('state=online' in line for name, line in primary.items() if name.startswith('slave'))
    # The primary is stopped only after a switchover, when it is one of the replicas.
    others = online - (1 if answer['inSync'] else 0)
    answer['stop'] = {'safe': others > 0, 'why': f'stopping this node would leave {max(0, others)} replica{"s" * (others != 1)} in sync'}
    if others < needed:
        answer['stop'] = {'safe': False, 'why': f'{answer["stop"]["why"]}, so the primary would reject all writes (min-replicas-to-write is {needed})'}
    elif answer['role'] == 'replica' or online:
        answer['stop']['acceptAs'] = 'sole-replica-down'
    return answer


def change(question, commands):
    """Run the commands in one transaction. A replica, including a primary that was just demoted, rejects the whole transaction."""
    with unchanged():
        node = connect(question['node']['address'])
    answers = node.pipeline([['MULTI'], *commands, ['EXEC']], errors=True)
    if not isinstance(answers[-1], list):
        raise Refused(str(next(a for a in answers if isinstance(a, Exception))))
    if errors := [a for a in answers[-1] if isinstance(a, Exception)]:
        raise errors[0]


def write(question):
    # Index the keys in a sorted set, so that a prefix read does not scan the whole keyspace.
    change(question, [c for key, value in question['entries'] for c in (['HSET', VALUES, key, value], ['ZADD', KEYS, 0, key])])
    return {'acknowledged': True}


def below(node, prefix):
    """Yield the keys that start with the prefix, in batches of 1,000."""
    start = f'[{prefix}'
    while keys := node.call('ZRANGEBYLEX', KEYS, start, f'({prefix}~', 'LIMIT', 0, 1000):
        yield keys
        start = f'({keys[-1]}'


def read(question):
    node = connect(question['node']['address'])
    if not question['stale'] and upstream(node.info('replication')):
        raise Refused('the node is a replica and could return stale data')
    return {'entries': [e for keys in below(node, question['prefix']) for e in zip(keys, node.call('HMGET', VALUES, *keys))]}


def erase(question):
    node = connect(question['node']['address'])
    if upstream(node.info('replication')):
        raise Refused('the node is a read-only replica')
    for keys in below(node, question['prefix']):
        change(question, [['HDEL', VALUES, *keys], ['ZREM', KEYS, *keys]])
    return {}


def follow(node, address):
    host, port = address.rsplit(':', 1)
    node.call('REPLICAOF', host.strip('[]'), port)


def attach(question):
    node = connect(question['node']['address'])
    follow(node, question['at'])
    node.call('CONFIG', 'REWRITE')
    return {}


def transfer(question):
    """Pause writes, wait for the replica, fence, promote, and resume writes. A repeated call continues from the current state."""
    here, there = question['node']['address'], address_of(question, question['to'])
    with unchanged():
        old, new = connect(here), connect(there)
        old_follows, new_follows = upstream(old.info('replication')), upstream(new.info('replication'))
    if new_follows is None and old_follows == there:
        return keep_roles(new, old)
    if new_follows != here or old_follows not in (None, there):
        raise Refused(f'unexpected replication topology: the upstream of {question["to"]} is {new_follows or "not set"}, and the upstream of {here} is {old_follows or "not set"}')
    try:
        if old_follows is None:
            # Increment the epoch on the old primary. With min-replicas-to-write, the new primary rejects writes until a replica connects.
            old.call('HINCRBY', GROUP, 'epoch', 1)
            due = time.monotonic() + min(HOLD, left()) / 2
            old.call('CLIENT', 'PAUSE', HOLD * 1000, 'WRITE')  # Pause writes.
            last = offset(old)
            while offset(new) < last:  # Wait for the replica to catch up.
                if time.monotonic() > due:
                    raise Refused(f'{question["to"]} did not catch up while writes were paused')
                time.sleep(0.001)
            follow(old, there)  # Fence: as a replica, the old primary rejects writes even after the pause expires.
        if offset(new) < offset(old):  # The pause expired before the fence, or the primary sent a replication PING.
            old.call('REPLICAOF', 'NO', 'ONE')
            raise Refused(f'{question["to"]} is missing the latest writes from the primary')
        new.call('REPLICAOF', 'NO', 'ONE')  # Promote.
    finally:
        old.call('CLIENT', 'UNPAUSE')  # Resume: the paused writes are rejected, and clients retry on the new primary.
    return keep_roles(new, old)


def keep_roles(*nodes):
    """Save the new roles. Otherwise, a restart would make the new primary a replica, or the old primary a second primary."""
    for node in nodes:
        node.call('CONFIG', 'REWRITE')
    return {}


def describe(_):
    return {
        'protocol': 1,
        'system': 'valkey',
        'verbs': ['observe', 'write', 'read', 'erase', 'transfer', 'attach', 'session'],
        'acknowledges': 'primary',
        'lagUnit': 'bytes',
        'releases': {'series': 1},
    }


if __name__ == '__main__':
    serve({f.__name__: f for f in (describe, observe, write, read, erase, transfer, attach)})
