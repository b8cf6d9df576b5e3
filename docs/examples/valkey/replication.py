#!/usr/bin/env python3
"""rollgate's adapter for one primary of Valkey, or of Redis 7.0 or later, with replicas: no cluster mode, no Sentinel. It needs resp.py beside it.

The servers have neither an id of their group nor an epoch, so both are kept in a key that is replicated. Make it once, on the primary of each shard:

    valkey-cli HSET rollgate:group id "$(uuidgen)" epoch 1

The nodes need persistence, or they lose that key with each start. Each change of a role is kept by CONFIG REWRITE, so they must be allowed
to write their configuration file, and nothing may put a former `replicaof` back. The addresses of the cluster file are those by which the
nodes reach each other. Where clients go after a move is for `routing` in the cluster file to say.
"""
import time

from resp import Refused, connect, left, serve, unchanged

GROUP, VALUES, KEYS = 'rollgate:group', 'rollgate:values', 'rollgate:keys'
HOLD = 3  # seconds for which writes are held at most; the server ends the pause by itself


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
        raise RuntimeError(f'the node has no key {GROUP}; on the primary: HSET {GROUP} id "$(uuidgen)" epoch 1')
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
        message = f'{question["node"]["id"]} saves nothing, and would start empty'
        answer['obstacles'].append({'code': 'NO_PERSISTENCE', 'message': message, 'remedy': 'Set appendonly or save.'})
    if not info['config_file']:
        message = f'{question["node"]["id"]} has no configuration file to keep its role in, and would start as a second primary'
        answer['obstacles'].append({'code': 'NO_CONFIG_FILE', 'message': message, 'remedy': 'Start it with one that it may write.'})
    if setting(node, 'aclfile') == '':
        answer['obstacles'].append({
            'code': 'NO_ACL_FILE',
            'message': 'without an aclfile CONFIG REWRITE writes the users in the words of the release that runs, '
                       'and an older one may not start on them: Valkey 9.0 does not after 9.1',
            'remedy': 'Keep the users in an aclfile; between releases of one minor version you may accept it.',
            'acceptAs': 'users-in-config',
        })
    primary = info
    # Any node may become the primary, so each node's own setting counts too.
    needed = int(setting(node, 'min-replicas-to-write'))
    if address := upstream(info):
        answer['follows'] = next((n['id'] for n in question['cluster']['nodes'] if n['address'] == address), address)
        try:
            source = connect(address, within=left() / 3)
            primary = source.info('replication', within=left() / 3)
            needed = max(needed, int(setting(source, 'min-replicas-to-write')))
            if setting(node, 'masterauth') and not setting(source, 'masterauth'):
                message = f'{answer["follows"]} has no masterauth, and could not replicate from a new primary'
                answer['obstacles'].append({'code': 'NO_MASTERAUTH', 'message': message, 'remedy': 'Set it as on the replicas.'})
        except OSError:
            return answer  # without its primary nobody knows its lag, nor whether it may stop
        if answer['inSync']:  # the primary's offset first: 0 then means that it has all that the primary had
            answer['lag'] = max(0, int(primary['master_repl_offset']) - offset(node))
    online = sum('state=online' in line for name, line in primary.items() if name.startswith('slave'))
    # The primary stops after it has moved, as one of the replicas.
    others = online - (1 if answer['inSync'] else 0)
    answer['stop'] = {'safe': others > 0, 'why': f'without it the primary has {max(0, others)} replicas in sync'}
    if others < needed:
        answer['stop'] = {'safe': False, 'why': f'{answer["stop"]["why"]}, and rejects all writes: min-replicas-to-write is {needed}'}
    elif answer['role'] == 'replica' or online:
        answer['stop']['acceptAs'] = 'sole-replica-down'
    return answer


def change(question, commands):
    """All or nothing. A replica, and a primary that becomes one meanwhile, answers with an error and does none of them."""
    with unchanged():
        node = connect(question['node']['address'])
    answers = node.pipeline([['MULTI'], *commands, ['EXEC']], errors=True)
    if not isinstance(answers[-1], list):
        raise Refused(str(next(a for a in answers if isinstance(a, Exception))))
    if errors := [a for a in answers[-1] if isinstance(a, Exception)]:
        raise errors[0]


def write(question):
    # A sorted set beside the values: a prefix is read without going through all keys of the server.
    change(question, [c for key, value in question['entries'] for c in (['HSET', VALUES, key, value], ['ZADD', KEYS, 0, key])])
    return {'acknowledged': True}


def below(node, prefix):
    """The keys that begin with it, a thousand at a time."""
    start = f'[{prefix}'
    while keys := node.call('ZRANGEBYLEX', KEYS, start, f'({prefix}~', 'LIMIT', 0, 1000):
        yield keys
        start = f'({keys[-1]}'


def read(question):
    node = connect(question['node']['address'])
    if not question['stale'] and upstream(node.info('replication')):
        raise Refused('a replica may not have the newest')
    return {'entries': [e for keys in below(node, question['prefix']) for e in zip(keys, node.call('HMGET', VALUES, *keys))]}


def erase(question):
    node = connect(question['node']['address'])
    if upstream(node.info('replication')):
        raise Refused('it is a replica')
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
    """hold, catch up, fence, promote, release. Asked again, it goes on from where the nodes are."""
    here, there = question['node']['address'], address_of(question, question['to'])
    with unchanged():
        old, new = connect(here), connect(there)
        old_follows, new_follows = upstream(old.info('replication')), upstream(new.info('replication'))
    if new_follows is None and old_follows == there:
        return keep_roles(new, old)
    if new_follows != here or old_follows not in (None, there):
        raise Refused(f'{question["to"]} follows {new_follows or "no node"}, and {here} follows {old_follows or "no node"}')
    try:
        if old_follows is None:
            # The old primary raises the epoch: with min-replicas-to-write, the new one rejects writes until a replica has attached.
            old.call('HINCRBY', GROUP, 'epoch', 1)
            due = time.monotonic() + min(HOLD, left()) / 2
            old.call('CLIENT', 'PAUSE', HOLD * 1000, 'WRITE')  # hold
            last = offset(old)
            while offset(new) < last:  # catch up
                if time.monotonic() > due:
                    raise Refused(f'{question["to"]} has not caught up while writes were held')
                time.sleep(0.001)
            follow(old, there)  # fence: a replica acknowledges no write, also when the pause ends
        if offset(new) < offset(old):  # the pause was over before the fence, or the primary has sent its PING
            old.call('REPLICAOF', 'NO', 'ONE')
            raise Refused(f'{question["to"]} lacks the last of what the primary wrote')
        new.call('REPLICAOF', 'NO', 'ONE')  # promote
    finally:
        old.call('CLIENT', 'UNPAUSE')  # release: writes that have waited are refused now, and go to the new primary
    return keep_roles(new, old)


def keep_roles(*nodes):
    """Else the new primary would start as a replica of its own replica, and the old one as a second primary."""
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
