import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { evaluateGates } from '../../../../core/gates/evaluate.js';
import { type EffectContext, type Gate, known, nodesOf } from '../../../../core/index.js';
import { ClusterSpec } from '../../../../core/spec.js';
import { createProgramSystem } from '../../../../adapters/systems/program/system.js';
import { fakeHost } from '../../../support/hosts/overrides.js';

const ctx: EffectContext = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'rollgate-said-'));
  writeFileSync(join(directory, 'asked'), '');
});
afterEach(() => rmSync(directory, { recursive: true }));

const primary = (epoch: number, more = {}) => ({ role: 'primary', epoch, inSync: true, ...more });
const replica = (follows: string, epoch: number, more = {}) => ({
  role: 'replica',
  follows,
  epoch,
  inSync: true,
  lag: 0,
  ...more,
});

/**
 * Creates an adapter that reports the given node states, where `undefined` means unreachable. Verbs other
 * than `describe` and `observe` are logged and then run the `changes` script.
 */
function given(
  said: Readonly<Record<string, object | undefined>>,
  { verbs = ['transfer', 'attach'], changes = "echo '{}'", looks = '', answerWithin = '1m' } = {},
) {
  const described = { protocol: 1, system: 'own', acknowledges: 'primary', lagUnit: 'bytes' };
  const write = (name: string, content: object) =>
    writeFileSync(join(directory, name), JSON.stringify(content));
  write('described', { ...described, verbs: ['observe', 'write', 'read', ...verbs] });
  for (const [id, own] of Object.entries(said))
    if (own) write(id, { cluster: id.charAt(0), version: '1', serving: true, pid: 1, ...own });
  const script = `cd ${directory}; case $1 in describe) cat described ;; observe) ${looks} cat $ROLLGATE_NODE ;;
    *) echo $1 $ROLLGATE_GROUP $ROLLGATE_NODE $ROLLGATE_TO >>asked; ${changes} ;; esac`;
  const cluster = ClusterSpec.parse({
    name: 'own',
    system: 'program',
    settings: { adapter: ['sh', '-c', script, 'sh'], process: 'own', answerWithin },
    nodes: Object.keys(said).map((id, i) => ({
      id,
      group: id.charAt(0),
      address: `127.0.0.1:${i + 1}`,
      host: { kind: 'installed' },
    })),
  });
  const host = fakeHost(() => ({
    lock: { claim: () => Promise.resolve() },
    lifecycle: { status: () => Promise.resolve({ kind: 'running', pid: 1, startedAt: '' }) },
  }));
  const secrets = { resolve: () => Promise.resolve(''), redact: (text: string) => text };
  const system = createProgramSystem({ host, secrets });
  const judge = async (gate: Gate) => {
    const view = await system.observe(cluster, ctx);
    return evaluateGates([gate], view, { now: view.observedAt, maxAgeMs: 1, drained: [] })[0];
  };
  return { cluster, system, judge };
}

const asked = (): string[] =>
  [...new Set(readFileSync(join(directory, 'asked'), 'utf8').split('\n'))].filter(Boolean).sort();

describe('R-OWN-3: observing asynchronously replicated shards', () => {
  it("reports each group's primary and lag, and the risk of losing recent writes", async () => {
    const { system, cluster } = given({
      a1: primary(7),
      a2: replica('a1', 7, { lag: 12 }),
      b1: replica('b2', 2, { inSync: false, lag: undefined }),
      b2: primary(2),
    });
    const view = await system.observe(cluster, ctx);
    expect(view.groups.map((g) => [g.id, g.primaries, g.epoch])).toEqual([
      ['a', ['a1'], known(7)],
      ['b', ['b2'], known(2)],
    ]);
    expect(nodesOf(view).map((n) => n.lag)).toMatchObject([
      known(0),
      known(12),
      { kind: 'unknown' },
      known(0),
    ]);
    expect(view).toMatchObject({
      positionUnit: 'bytes',
      obstacles: [{ acceptAs: 'asynchronous-replication' }],
    });
  });

  it('counts a primary of an older epoch, because it can still acknowledge writes', async () => {
    const { system, cluster } = given({ a1: primary(1), a2: primary(2), a3: replica('a2', 2) });
    expect((await system.observe(cluster, ctx)).groups[0]?.primaries).toEqual(['a2', 'a1']);
  });

  it.each([
    [
      "a node replicates from another group's primary",
      { a1: primary(1), b1: replica('a1', 1) },
      /b1 .*group b .*a1 .*group a/,
    ],
    [
      'two shards share a group',
      {
        a1: primary(1),
        a2: replica('a1', 1),
        a3: primary(2, { cluster: 'b' }),
        a4: replica('a3', 2, { cluster: 'b' }),
      },
      /a1 and a3/,
    ],
  ])('reports WRONG_GROUP if %s', async (_, said, message) => {
    const { system, cluster } = given(said);
    expect((await system.observe(cluster, ctx)).obstacles[0]).toMatchObject({
      code: 'WRONG_GROUP',
      message: expect.stringMatching(message) as string,
    });
  });

  it("allows an unsafe stop if the adapter's named risk is acknowledged", async () => {
    const stop = { safe: false, why: 'no copy is left', acceptAs: 'sole-replica-down' };
    const { judge } = given({ a1: primary(1), a2: replica('a1', 1, { stop }) });
    const verdictWith = async (acceptedWindows: string[]) =>
      (await judge({ gate: 'quorum-without-node', node: 'a2', acceptedWindows }))?.verdict;
    expect([await verdictWith([]), await verdictWith(['sole-replica-down'])]).toEqual(['hold', 'pass']);
  });

  it('detects a session with stray output during planning', async () => {
    const changes = `[ $1 != session ] || { read -r line; echo DEBUG; }; echo '{"entries":[]}'`;
    const { system, cluster } = given({ a1: primary(1) }, { verbs: ['session'], changes });
    expect(await system.rehearse?.(cluster, { nodes: ['a1'], versions: [] }, ctx)).toMatchObject([
      { code: 'REHEARSAL_FAILED', remedy: expect.stringContaining('exactly one line') as string },
    ]);
  });

  it('rejects a response with neither a position nor inSync', async () => {
    const { judge } = given({ a1: { role: 'primary', epoch: 1 } });
    expect(await judge({ gate: 'node-healthy', node: 'a1' })).toMatchObject({
      verdict: 'unknown',
      observed: expect.stringMatching(/applied: .*inSync/) as string,
    });
  });

  it('mentions a response that nearly timed out in a passing gate', async () => {
    const { judge } = given({ a1: primary(1) }, { looks: 'sleep 2.1;', answerWithin: '4s' });
    expect(await judge({ gate: 'cluster-healthy', group: 'a', except: [] })).toMatchObject({
      verdict: 'pass',
      observed: expect.stringMatching(/"observe".* a1 .*\d+ ms.*settings.answerWithin.*4000/) as string,
    });
  });
});

describe('R-OWN-1: attaching nodes to the primary', () => {
  it.each<[string, Record<string, object | undefined>, string[], string[]]>([
    [
      'attaches a replica of the old primary',
      { a1: replica('a2', 2), a2: primary(2), a3: replica('a1', 1) },
      [],
      ['a3 a2'],
    ],
    [
      'attaches a node that restarted as a primary',
      { a1: primary(2), a2: primary(2), a3: undefined },
      ['a2'],
      ['a2 a1'],
    ],
    [
      'does not attach a second primary that was not restarted',
      { a1: primary(1), a2: primary(2), a3: replica('a1', 1) },
      [],
      [],
    ],
    [
      'does not attach a primary with a later epoch',
      { a1: primary(1), a2: primary(2), a3: replica('a1', 1) },
      ['a2'],
      [],
    ],
    [
      'attaches nothing to a restarted node while the primary is unreachable',
      { a1: undefined, a2: primary(2), a3: replica('a1', 2) },
      ['a2'],
      [],
    ],
    [
      'attaches the others to a restarted node that was elected',
      { a1: replica('a2', 3), a2: primary(3), a3: replica('a1', 2) },
      ['a2'],
      ['a3 a2'],
    ],
  ])('%s', async (_, said, started, attached) => {
    const { system, cluster } = given({ ...said, b1: primary(9), b2: replica('b3', 9) });
    await system.attach?.(cluster, 'a', started, ctx);
    expect(asked()).toEqual(attached.map((pair) => `attach a ${pair}`));
  });
});

describe('R-OWN-1: a switchover without consensus', () => {
  const move = ({ system, cluster }: ReturnType<typeof given>, timeoutMs = 0) =>
    system.switchover?.kind === 'transfer'
      ? system.switchover.transfer(
          cluster,
          'a1',
          { group: 'a', candidates: ['a2', 'a3'], epoch: 1, timeoutMs, pollMs: 1 },
          ctx,
        )
      : undefined;

  it("keeps the first in-sync candidate, which a crashed worker's adapter may be promoting", async () => {
    const nodes = given({ a1: primary(1), a2: replica('a1', 1, { lag: 5 }), a3: replica('a1', 1) });
    await expect(move(nodes)).rejects.toMatchObject({ code: 'PROMOTION_UNVERIFIED' });
    expect(asked()).toEqual([]);
  });

  it('is repeated if an interruption left no primary', async () => {
    const changes = `sed -i 's/"replica"/"primary"/; s/"epoch":1/"epoch":2/' a3; echo '{}'`;
    const nodes = given({ a1: replica('a3', 1), a2: replica('a1', 1), a3: replica('a1', 1) }, { changes });
    expect(await move(nodes, 60_000)).toMatchObject({ node: 'a3', epoch: 2 });
    expect(asked()).toEqual(['transfer a a1 a3']);
  });

  it('is not repeated while an unreachable node might be the primary', async () => {
    await expect(move(given({ a1: replica('a3', 1), a2: undefined, a3: replica('a1', 1) }))).rejects.toThrow(
      'a2',
    );
    expect(asked()).toEqual([]);
  });

  it("reports the adapter's error instead of the last call's timeout", async () => {
    const changes = '[ -e called ] || { touch called; echo NOPERM failover >&2; exit 1; }; sleep 9';
    const nodes = given({ a1: primary(1), a2: replica('a1', 1), a3: replica('a1', 1) }, { changes });
    await expect(move(nodes, 5000)).rejects.toThrow('NOPERM failover');
  });
});

describe('R-OWN-3: a node that leads additional groups', () => {
  const verbs = ['drain', 'rejoin'];

  it('blocks the drain gate until it has transferred their leadership', async () => {
    const changes = `[ $1 = rejoin ] || sed -i 's/"leads":3/"leads":0/' a1; echo '{}'`;
    const { system, cluster, judge } = given({ a1: primary(1, { leads: 3 }) }, { verbs, changes });
    const gate = { gate: 'in-flight-finished', node: 'a1', since: '' } as const;
    expect(await judge(gate)).toMatchObject({
      verdict: 'hold',
      observed: expect.stringMatching(/a1 .* 3 /) as string,
    });
    await system.leadership?.handOver(cluster, 'a1', 60_000, ctx);
    expect(await judge(gate)).toMatchObject({ verdict: 'pass' });
    await system.leadership?.allow(cluster, 'a1', ctx);
    expect(asked()).toEqual(['drain a a1', 'rejoin a a1']);
  });

  it('is not stopped if the adapter reports success but transferred nothing', async () => {
    const { system, cluster } = given({ a1: primary(1, { leads: 3 }) }, { verbs });
    await expect(system.leadership?.handOver(cluster, 'a1', 0, ctx)).rejects.toMatchObject({
      code: 'GATE_HELD',
      message: expect.stringContaining('3 groups') as string,
    });
  });

  it.each([
    [{ leads: 0 }, [], 'leaders-stay'],
    [{}, verbs, undefined],
  ])('is a blocker if it reports %j with the verbs %j', async (more, offered, acceptAs) => {
    const { system, cluster } = given({ a1: primary(1, more) }, { verbs: offered });
    const found = (await system.observe(cluster, ctx)).obstacles.filter((o) => o.code === 'LEADERS_STAY');
    expect(found.map((o) => o.acceptAs)).toEqual([acceptAs]);
  });
});

describe('R-OWN-3: errors of the adapter', () => {
  const refusal = `echo '{"refused":"NOREPLICAS"}'`;

  it('the plan reports a healthy replica that serves no reads', async () => {
    const said = { a1: primary(1), a2: replica('a1', 1), a3: replica('a1', 1), a4: undefined };
    const changes = `if [ $ROLLGATE_NODE = a2 ]; then echo '{"entries":[]}'; else ${refusal}; fi`;
    const { system, cluster } = given(said, { changes });
    expect(await system.rehearse?.(cluster, { nodes: Object.keys(said), versions: [] }, ctx)).toMatchObject([
      { code: 'CANARY_MISSING', node: 'a3' },
    ]);
  });

  it.each([1, 2])('a transfer that fails after the promotion shows its error (epoch %i)', async (epoch) => {
    const changes = `mv b1 a1; mv b2 a2; ${refusal}`;
    const after = { b1: replica('a2', epoch, { cluster: 'a' }), b2: primary(epoch, { cluster: 'a' }) };
    const { system, cluster } = given({ a1: primary(1), a2: replica('a1', 1), ...after }, { changes });
    if (system.switchover?.kind !== 'transfer') throw new TypeError('no transfer');
    const move = { group: 'a', candidates: ['a2'], epoch: 1, timeoutMs: 60_000, pollMs: 10 };
    const shown = await system.switchover
      .transfer(cluster, 'a1', move, ctx)
      .then(({ warning }) => warning, String);
    expect(shown).toContain('NOREPLICAS');
  });
});
