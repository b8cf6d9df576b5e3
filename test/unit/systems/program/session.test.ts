import { afterEach, describe, expect, it } from 'vitest';
import type { ProbeClient } from '../../../../core/index.js';
import { ClusterSpec } from '../../../../core/spec.js';
import { createProgramSystem } from '../../../../adapters/systems/program/system.js';

const clients: ProbeClient[] = [];
afterEach(() => Promise.all(clients.splice(0).map((client) => client.close())));

/** Creates a probe client whose session runs `each` per write. A read returns its PID and request count. */
function clientOf(each: string): ProbeClient {
  const script = `[ "$1" = describe ] && exec echo '{"protocol":1,"system":"own","verbs":["observe","write","read","session"]}'
    [ "$1" = session ] || exit 9
    n=0; ack() { echo '{"acknowledged":true}'; }
    while read -r line; do n=$((n + 1))
      case $line in *'"read"'*) echo '{"entries":[["rollgate/register/0","r:'$$:$n'"]]}' ;; *) ${each} ;; esac
    done`;
  const cluster = ClusterSpec.parse({
    name: 'own',
    system: 'program',
    settings: { adapter: ['sh', '-c', script, 'sh'], process: 'own', answerWithin: '1m' },
    nodes: [{ id: 'n1', address: '127.0.0.1:7001', host: { kind: 'installed' } }],
  });
  const { probe } = createProgramSystem({
    host: () => {
      throw new TypeError('not asked');
    },
    secrets: { resolve: () => Promise.resolve(''), redact: (text) => text },
  });
  const client = probe?.connect(cluster, { name: 'test' });
  if (!client) throw new TypeError('no probe');
  clients.push(client);
  return client;
}

const timeoutMs = 60_000;
const write = (client: ProbeClient, seq = 1, ms = timeoutMs) =>
  client.write({ runId: 'r', writer: 0, seq }, ms);
const sessionOf = async (client: ProbeClient) => {
  const { writer: pid = 0, seq: lines } = (await client.read(timeoutMs, 0)) ?? {};
  return { pid, lines };
};
const lives = (pid: number): boolean => {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
};

describe('R-OWN-1: an adapter session', () => {
  it('uses one process per client and exits when the client closes', async () => {
    const client = clientOf('ack');
    for (let seq = 1; seq <= 5; seq++) expect(await write(client, seq)).toEqual({ kind: 'acknowledged' });
    const { pid, lines } = await sessionOf(client);
    expect(lines).toBe(6);
    await client.close();
    await expect.poll(() => lives(pid), { timeout: timeoutMs }).toBe(false);
  });

  it.each([
    ['refused', `echo '{"refused":"a replica"}'`, 'a replica'],
    ['unknown', `echo '{"unknown":"cut off"}'`, 'cut off'],
  ])('continues after a write that is %s', async (kind, each, reason) => {
    const client = clientOf(each);
    expect(await write(client)).toEqual({ kind, reason: expect.stringContaining(reason) as string });
    expect((await sessionOf(client)).lines).toBe(2);
  });

  it.each([
    ['dies', 'echo broken >&2; exit 3', 'exit code 3; stderr: broken', timeoutMs],
    [
      'answers twice',
      `printf '{"acknowledged":true}\\n{"acknowledged":true}\\n'`,
      'more than one line',
      timeoutMs,
    ],
    ['prints stray output', 'echo connecting; sleep 5; ack', '"connecting"', timeoutMs],
    ['answers too late', 'sleep 5; ack', 'did not respond', 200],
  ])('that %s leaves the write unknown and is replaced', async (_, each, reason, ms) => {
    const client = clientOf(each);
    const first = await sessionOf(client);
    expect(await write(client, 1, ms)).toEqual({
      kind: 'unknown',
      reason: expect.stringContaining(reason) as string,
    });
    const next = await sessionOf(client);
    expect(next.pid).not.toBe(first.pid);
    expect(next.lines).toBe(1);
  });
});
