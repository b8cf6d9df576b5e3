import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import type { Pair, RunState, Side } from '../../../core/index.js';
import { awaitedApproval } from '../../../core/run/status.js';
import type { Link } from '../../../lab/network-cut.js';
import { type SampleCluster, until } from '../../../lab/postgres/sample-cluster.js';
import { judgedMigration, type MigrationEnd } from '../../../lab/scenario/crash/migration.js';
import type { MigrationSample, MigrationScenario } from '../../../lab/scenario/migration.js';
import type { ScenarioContext, ScenarioResult } from '../../../lab/scenario/run.js';
import {
  fence,
  type FenceOptions,
  type FenceStep,
} from '../../../adapters/systems/postgres/major/cutover/fence.js';
import { createCut } from '../../../adapters/systems/postgres/major/validation/cut.js';
import {
  readLogins,
  createCutoverPair,
  type CutoverPair,
} from '../../adapters/systems/postgres/major/cutover/cutover-pair.js';
import {
  behindLink,
  partition,
  partitionAfter,
  type DirectWriter,
  writeDirectly,
} from '../../support/postgres/partition.js';

describe.concurrent('R-SAGA-1: a migration survives 30 s network partitions', () => {
  it('during the export, the initial copy and its validation', async () => {
    const { state } = await runBehindLinks({
      during: async ({ until }, { source, destination }) => {
        // The slot is created, but the response does not arrive.
        await partitionAfter({ through: source, texts: ['CREATE_REPLICATION_SLOT'] }, { links: [source] });
        await partitionAfter(
          { through: destination, texts: ['FROM STDIN'] },
          { links: [destination], forgotten: true },
        );
        await partitionAfter(
          { through: destination, texts: ['record_send'] },
          { links: [source, destination], kind: 'reset' },
        );
        await until(
          'it flows',
          (s) => migrationIn(s)?.phases.some((p) => p.phase === 'validating-cutover') === true,
        );
      },
    });
    expect(phasesOf(state)).toEqual(expectedPhases);
  });

  it('during replication, the validation before the cutover and the wait for approval', async () => {
    const { state } = await runBehindLinks({
      migration: { cutover: { approval: true, maxWritePause: '15s' } },
      during: async ({ until, handle }, { source, destination }, writer) => {
        await partitionAfter(
          { through: destination, texts: ['CREATE SUBSCRIPTION'] },
          { links: [source], forgotten: true },
        );
        await partitionAfter({ through: source, texts: ['IN SHARE MODE'] }, { links: [destination] }, () =>
          writer.writesOn('A takes writes while B is away and a cut is being made'),
        );
        const { plan } = await until('the cutover waits', (s) => awaitedApproval(s)?.step === 'cutover');
        await partition({ links: [source, destination] });
        await handle.approve({ by: 'the test', planHash: plan?.hash });
      },
    });
    expect(phasesOf(state)).toEqual(expectedPhases);
  });

  it('while fencing the source, opening the target, observing it and fencing it for failback', async () => {
    const { state } = await runBehindLinks({
      migration: { cutover: { approval: false, maxWritePause: '15s' }, observe: { for: '1h' } },
      during: async ({ until, handle }, { source, destination }, writer) => {
        const retryRevertedFence = async (): Promise<void> => {
          await until('the fence is reverted', (s) => s.status.kind === 'blocked');
          await handle.retry({ by: 'the test' });
        };
        await partitionAfter({ through: source, texts: ['NOLOGIN'] }, { links: [destination] }, () =>
          writer.writesOn('A takes writes again while B is away and the fence was being made'),
        );
        // The target starts accepting writes, but the response is lost.
        await Promise.all([
          partitionAfter(
            { through: destination, texts: ['opened/destination', 'COMMIT'] },
            { links: [destination], forgotten: true },
          ),
          retryRevertedFence(),
        ]);
        await until('B is observed', (s) => migrationIn(s)?.validations.at(-1)?.cut === 'cutover-1');
        await partition({ links: [source], forgotten: true });
        await handle.rollback({ by: 'the test' });
        await partitionAfter(
          { through: destination, texts: ['NOLOGIN'] },
          { links: [source], forgotten: true },
        );
        await retryRevertedFence();
        await until('the writes are back', (s) => awaitedApproval(s)?.step === 'cutover/2');
        await writer.writesOn('A takes writes');
        await handle.rollback({ by: 'the test' });
      },
      end: { outcome: 'rolled-back', switches: 2, open: 'source' },
    });
    expect(migrationIn(state)?.phase).toBe('discarded');
  });
});

const expectedPhases = [
  'preflight',
  'exporting',
  'bootstrapping',
  'validating-export',
  'dual-writing',
  'validating-cutover',
  'awaiting-approval',
  'cutting-over',
  'observing',
  'accepted',
];
const phasesOf = (state: RunState): readonly string[] | undefined =>
  migrationIn(state)?.phases.map((p) => p.phase);

interface Links {
  readonly source: Link;
  readonly destination: Link;
}

/**
 * Runs a migration whose connections all pass through links that can be cut. One client writes to the source
 * directly.
 */
async function runBehindLinks({
  during,
  end = { outcome: 'completed', switches: 1, open: 'destination' },
  migration = {},
}: {
  during: (context: ScenarioContext<MigrationSample>, links: Links, writer: DirectWriter) => Promise<void>;
  end?: MigrationEnd;
  migration?: MigrationScenario['migration'];
}): Promise<ScenarioResult> {
  const made: Link[] = [];
  const objections: string[] = [];
  try {
    const judged = judgedMigration(end, {
      // These tests do not measure the write pause.
      migration: { cutover: { approval: false, maxWritePause: '15s' }, ...migration },
      given: async (cluster) => {
        const behind = await behindLink(cluster);
        made.push(behind.link);
        return behind.cluster;
      },
      during: async (context) => {
        const [source, destination] = made;
        if (!source || !destination) throw new Error('there are no links');
        const { pair } = context.sample;
        const writer = writeDirectly(
          () => logIn(pair.source, 'shop_app', 'app'),
          "INSERT INTO shop.customer (name) VALUES ('direct ' || $1::int)",
        );
        await writer.writesOn('A takes writes before');
        let acknowledged: readonly number[];
        try {
          let done = false;
          const toItsEnd = async (): Promise<void> => {
            await during(context, { source, destination }, writer);
            done = true;
            await context.until('the run has ended', (s) => s.status.kind === 'ended');
          };
          await Promise.all([toItsEnd(), failOnEarlyStop(context, () => done)]);
        } finally {
          acknowledged = await writer.stop();
        }
        objections.push(...(await findLostWrites(pair[end.open], acknowledged)));
      },
    });
    const { result, objections: others } = await judged.run([]);
    expect([...objections, ...others]).toEqual([]);
    return result;
  } finally {
    await Promise.all(made.map((link) => link.close()));
  }
}

/** Throws if the run is blocked by anything but a reverted fence, or ends before the last partition. */
async function failOnEarlyStop(
  { until }: ScenarioContext<MigrationSample>,
  done: () => boolean,
): Promise<void> {
  const { status } = await until(
    'it is blocked or has ended',
    (s) =>
      (s.status.kind === 'blocked' && s.status.failure.code !== 'FENCE_LATE') || s.status.kind === 'ended',
  );
  if (status.kind === 'ended' && done()) return;
  const { failure } = status;
  throw new Error(`the run is ${status.kind} too early: ${failure?.code ?? ''} ${failure?.message ?? ''}`);
}

async function logIn(sample: SampleCluster, user: string, password: string): Promise<Client> {
  const client = new Client({ ...sample.connection(sample.cluster.nodes[0]?.id ?? ''), user, password });
  // The next statement reports the connection error.
  client.on('error', () => undefined);
  await client.connect();
  return client;
}

/** Returns the direct client's acknowledged writes that the cluster lacks. */
async function findLostWrites(sample: SampleCluster, acknowledged: readonly number[]): Promise<string[]> {
  const { user, password } = sample.connection(sample.cluster.nodes[0]?.id ?? '');
  const client = await logIn(sample, user, password);
  try {
    const { rows } = await client.query<{ name: string }>(
      `SELECT 'lost: direct ' || n AS name FROM unnest($1::int[]) AS n
        WHERE NOT EXISTS (SELECT FROM shop.customer c WHERE c.name = 'direct ' || n)`,
      [acknowledged],
    );
    return rows.map((row) => row.name);
  } finally {
    await client.end();
  }
}

describe.concurrent('R-MIG-1: a network partition does not keep writers on the source blocked', () => {
  let two: CutoverPair;
  let links: Links;
  let pair: Pair;
  beforeAll(async () => {
    two = await createCutoverPair();
    await two.exported();
    const [source, destination] = [await behindLink(two.pair.source), await behindLink(two.pair.destination)];
    links = { source: source.link, destination: destination.link };
    pair = { source: source.cluster, destination: destination.cluster };
    await two.stream.startStream(pair, 'forward', { synchronous: false }, two.ctx);
  });
  afterAll(async () => {
    await Promise.all([links.source.close(), links.destination.close()]);
    await two.destroy();
  });

  const writing = (): DirectWriter =>
    writeDirectly(
      () => two.login('source', 'app'),
      "INSERT INTO orders (writer, seq, ticket) VALUES (1, $1, nextval('tickets'))",
    );
  const limits = { maxWritePauseMs: 2000, timeoutMs: 30_000 };
  const close = (options: Pick<FenceOptions, 'maxWritePauseMs' | 'onStep'>) =>
    fence(two.sessions, pair, 'forward', { ...limits, ...options }, two.ctx);

  it.for([
    ['destination', 'tables-locked'],
    ['destination', 'logins-disabled'],
    ['destination', 'sessions-ended'],
    ['source', 'tables-locked'],
    ['source', 'logins-disabled'],
    ['source', 'sessions-ended'],
    ['source', 'caught-up'],
  ] as const satisfies (readonly [Side, FenceStep])[])(
    'reverts a fence if the %s becomes unreachable after "%s"',
    { concurrent: false },
    async ([side, at]) => {
      const before = await readLogins(two, 'source');
      const writer = writing();
      await writer.writesOn('it writes before');
      let isCut = false;
      const onStep = (step: FenceStep): Promise<void> => {
        if (step !== at) return Promise.resolve();
        links[side].cut();
        isCut = true;
        return Promise.resolve();
      };
      const made = close({ maxWritePauseMs: limits.maxWritePauseMs, onStep });
      const failed = expect(made).rejects.toMatchObject({
        code: 'FENCE_LATE',
        retryable: false,
      });
      await until('it is cut', () => Promise.resolve(isCut));
      // The partition persists, so a writer that depended on it would wait forever.
      await writer.writesOn('writers go on while the network is cut');
      if (side === 'destination') await failed;
      links[side].heal({ reset: true });
      await failed;
      await two.change.unfence(pair, 'forward', two.ctx);
      await writer.writesOn('it writes afterwards');
      await writer.stop();
      expect(await readLogins(two, 'source')).toEqual(before);
      // The failed attempt must not prevent a new fence.
      const proof = await close({ maxWritePauseMs: 30_000 });
      expect(proof.applied).toBe(true);
      await two.change.unfence(pair, 'forward', two.ctx);
    },
  );

  it(
    'a source that takes 60 ms to respond is fenced only if the write pause allows for that',
    { concurrent: false },
    async () => {
      const { link, cluster } = await behindLink(two.pair.source, 60);
      const steps: FenceStep[] = [];
      const onStep = (step: FenceStep) => Promise.resolve(void steps.push(step));
      const slowly = (maxWritePauseMs: number) =>
        fence(
          two.sessions,
          { ...pair, source: cluster },
          'forward',
          { ...limits, maxWritePauseMs, onStep },
          two.ctx,
        );
      try {
        await expect(slowly(1000)).rejects.toMatchObject({ code: 'FENCE_LATE' });
        expect(steps).toEqual([]);
        expect(await slowly(30_000)).toMatchObject({ applied: true });
      } finally {
        await two.change.unfence(pair, 'forward', two.ctx);
        await link.close();
      }
    },
  );

  it.for(['source', 'destination'] as const)(
    'abandons a consistent cut if the %s becomes unreachable',
    { concurrent: false },
    async (side) => {
      const { cut, releaseCut } = createCut({ sessions: two.sessions });
      const writer = writing();
      await writer.writesOn('it writes before');
      let isCut = false;
      links.source.whenPassed('IN SHARE MODE', () => {
        links[side].cut();
        isCut = true;
      });
      const options = { name: 'silent', direction: 'forward', ...limits, timeoutMs: 10_000 } as const;
      const failed = expect(cut(pair, options, two.ctx)).rejects.toThrow();
      await until('it is cut', () => Promise.resolve(isCut));
      await writer.writesOn('writers go on while the network is cut');
      links[side].heal({ reset: true });
      await failed;
      await writer.stop();
      const made = await cut(pair, { ...options, name: 'again', timeoutMs: 20_000 }, two.ctx);
      expect(made.name).toBe('again');
      await releaseCut(pair, made, two.ctx);
    },
  );
});
