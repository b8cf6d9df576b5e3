import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { inCheckout } from '../../../lab/checkout.js';
import { serveTcp } from '../../support/tcp-server.js';

// This file is in test:full because it needs Python.

const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
const healthy =
  'process_id:1 redis_version:7.4.0 loading:0 aof_enabled:1 config_file:/redis.conf master_repl_offset:0';

/** Answers the commands of `observe`. */
const node = (role: string, masterauth: string): Promise<string> =>
  serveTcp((socket) =>
    socket.on('data', (request: Buffer) => {
      const [, , command, , , , name = ''] = request.toString().split('\r\n');
      if (command === 'INFO') socket.write(bulk(`${healthy} ${role}`.replaceAll(' ', '\r\n')));
      else socket.write(`*2\r\n${bulk(name)}${bulk(name === 'masterauth' ? masterauth : '0')}`);
    }),
  );

test.each([
  { onPrimary: '', onReplica: 'secret', obstacles: [{ code: 'NO_MASTERAUTH' }] },
  { onPrimary: 'secret', onReplica: 'secret', obstacles: [] },
  { onPrimary: '', onReplica: '', obstacles: [] },
])(
  'masterauth is $onPrimary on the primary and $onReplica on its replica',
  async ({ onPrimary, onReplica, obstacles }) => {
    const primary = { id: 'a', address: await node('role:master', onPrimary) };
    const role = `role:slave master_host:${primary.address.replace(':', ' master_port:')}`;
    const replica = { id: 'b', address: await node(role, onReplica) };
    const adapter = promisify(execFile)('python3', ['-B', inCheckout('docs/examples/valkey/replication.py')]);
    const cluster = { nodes: [primary, replica] };
    adapter.child.stdin?.end(
      JSON.stringify({ verb: 'observe', withinMs: 60_000, parameters: {}, node: replica, cluster }),
    );
    expect(JSON.parse((await adapter).stdout)).toMatchObject({ follows: 'a', obstacles });
  },
);
