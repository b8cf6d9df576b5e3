import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { RunState } from '../../../core/index.js';
import { type SampleCluster, until } from '../../../lab/postgres/sample-cluster.js';
import { inspectNodes, type NodeFacts } from '../../../lab/scenario/leftovers.js';
import { type Bench, createBench, type ActiveRun } from '../../support/postgres/bench.js';
import { sql } from '../../support/postgres/lag.js';

/** A point in a run at which the operator requests a rollback, and the expected result. */
interface Stage {
  readonly when: string;
  /** Advances the run to this point. May return assertions to run after it has ended. */
  readonly reach: (run: ActiveRun) => Promise<(() => Promise<void>) | undefined>;
  readonly approvals?: readonly string[];
  /** The node versions at this point: pg-1 first, then the replicas in any order. */
  readonly versions: readonly [string, ...string[]];
  /** The step recorded with the rollback decision. */
  readonly step: RegExp;
  /** The number of installations per node in the whole run, ordered like `versions`. */
  readonly installs: readonly [number, ...number[]];
  readonly switchovers: number;
  /** Whether the probe was writing. */
  readonly load: boolean;
}

const untilApproval = (step: string) => async (run: ActiveRun) => {
  await run.until(`it waits before ${step}`, (s) => awaitedApproval(s)?.step === step);
  return undefined;
};

/** The stages run in this order on one cluster. Only the last two perform a switchover. */
const stages: readonly Stage[] = [
  {
    when: 'before anything was changed',
    approvals: ['start'],
    reach: untilApproval('prepare'),
    versions: ['17.5', '17.5', '17.5'],
    step: /^prepare$/,
    installs: [0, 0, 0],
    switchovers: 0,
    load: false,
  },
  {
    when: 'while the first replica drains',
    reach: blockDrain,
    versions: ['17.5', '17.5', '17.5'],
    step: /^replace\/pg-[23]$/,
    installs: [0, 0, 0],
    switchovers: 0,
    load: true,
  },
  {
    when: 'after the first replica',
    // Which replica is upgraded first depends on the current lag.
    approvals: ['replace/pg-2', 'replace/pg-3'],
    reach: async (run) => {
      const first = await run.until('the first replica waits', (s) => awaitedApproval(s) !== undefined);
      await run.handle.approve({ by: 'ann', planHash: first.plan?.hash });
      const one = awaitedApproval(first)?.step;
      await run.until('the other waits', (s) => (awaitedApproval(s)?.step ?? one) !== one);
      return undefined;
    },
    versions: ['17.5', '17.10', '17.5'],
    step: /^replace\/pg-[23]$/,
    installs: [0, 0, 2],
    switchovers: 0,
    load: true,
  },
  {
    when: 'after both replicas, before the switchover',
    approvals: ['switchover'],
    reach: untilApproval('switchover/default'),
    versions: ['17.5', '17.10', '17.10'],
    step: /^switchover\/default$/,
    installs: [0, 2, 2],
    switchovers: 0,
    load: true,
  },
  {
    when: 'after the switchover, before the old primary is replaced',
    approvals: ['replace/pg-1'],
    reach: untilApproval('replace/pg-1'),
    versions: ['17.5', '17.10', '17.10'],
    step: /^replace\/pg-1$/,
    // pg-1 is restarted on its original version.
    installs: [0, 2, 2],
    switchovers: 2,
    load: true,
  },
  {
    when: 'when every node is on the target',
    approvals: ['finish'],
    reach: untilApproval('finish'),
    versions: ['17.10', '17.10', '17.10'],
    step: /^finish$/,
    installs: [2, 2, 2],
    switchovers: 2,
    load: true,
  },
];

let bench: Bench;
beforeAll(async () => {
  bench = await createBench();
});
afterAll(() => bench.close());

/** Opens a transaction on each replica, so that the first drain has to wait. */
async function blockDrain(run: ActiveRun): Promise<() => Promise<void>> {
  const sessions = ['pg-2', 'pg-3'].map((id) => new Client(bench.sample.connection(id)));
  for (const session of sessions) {
    // If the server ends the session, the client emits this event and also rejects the next query.
    session.on('error', () => undefined);
    await session.connect();
    await session.query('BEGIN');
    await session.query('SELECT 1');
  }
  await run.until('the drain is held', (s) =>
    s.nodes.some(
      (n) =>
        n.status === 'draining' &&
        s.gates.some((g) => g.name === 'in-flight-finished' && g.node === n.id && g.verdict === 'hold'),
    ),
  );
  return async () => {
    // Neither the drain nor the rollback may have terminated the transactions.
    for (const session of sessions) {
      expect((await session.query('SELECT 2 AS two')).rows).toEqual([{ two: 2 }]);
      await session.query('COMMIT');
      await session.end();
    }
  };
}

/** Returns the version that each node reports. */
async function versionsOf(sample: SampleCluster): Promise<string[]> {
  const versions = sample.cluster.nodes.map(async ({ id }) => {
    try {
      const [row] = await sql<{ server_version: string }>(sample, id, 'SHOW server_version');
      return row?.server_version.split(' ')[0] ?? 'nothing';
    } catch (error) {
      if (error instanceof Error && 'code' in error && error.code === 'ECONNREFUSED') return 'stopped';
      throw error;
    }
  });
  return Promise.all(versions);
}

/** Waits until no node has a rollgate session. The last ones may still be closing. */
async function waitForSessionsToClose(sample: SampleCluster): Promise<void> {
  for (const { id } of sample.cluster.nodes) {
    await until(`no session of rollgate on ${id}`, async () => {
      const sessions = await sql(
        sample,
        id,
        "SELECT FROM pg_stat_activity WHERE application_name LIKE 'rollgate%'",
      );
      return sessions.length === 0;
    });
  }
}

/** Keeps the value of pg-1 first and sorts those of the replicas. */
const firstThenSorted = <T>([first, ...others]: readonly T[]): (T | undefined)[] => [first, ...others.sort()];

/**
 * Returns the original facts with the timeline advanced once per switchover. After a failback, the original
 * primary is preferred but not guaranteed: any node that has replayed up to the fence LSN may be promoted.
 */
const expected = (
  before: readonly NodeFacts[],
  now: readonly NodeFacts[],
  switchovers: number,
): NodeFacts[] =>
  before.map((facts, at) => ({
    ...facts,
    timeline: facts.timeline + switchovers,
    primary: (switchovers === 0 ? facts : now[at])?.primary === true,
  }));

describe("R-SAGA-3, R-SAGA-5: an operator's rollback restores every node", () => {
  it.each(stages)('$when', async (stage) => {
    const { sample } = bench;
    const before = await inspectNodes(sample);
    expect(before.map((n) => n.version)).toEqual(['17.5', '17.5', '17.5']);
    const reason = `to go back ${stage.when}`;
    let asked: { versions: string[]; reply: unknown } | undefined;
    let finish: (() => Promise<void>) | undefined;

    const state = await bench.run({ approvals: { before: stage.approvals ?? [] } }, async (run) => {
      finish = await stage.reach(run);
      const versions = await versionsOf(sample);
      asked = { versions, reply: await run.handle.rollback({ by: 'ann', reason }) };
    });
    await finish?.();

    expect(firstThenSorted(asked?.versions ?? [])).toEqual(firstThenSorted(stage.versions));
    expect(asked?.reply).toMatchObject({ accepted: true });
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(decisionsIn(state, 'rollback')).toMatchObject([
      { by: 'ann', reason, accepted: true, step: expect.stringMatching(stage.step) as string },
    ]);

    expect(await versionsOf(sample)).toEqual(['17.5', '17.5', '17.5']);
    expect(state.switchovers).toHaveLength(stage.switchovers);
    expect(state.switchovers.every((h) => h.result === 'done')).toBe(true);
    const facts = await inspectNodes(sample);
    expect(facts.filter((n) => n.primary)).toHaveLength(1);
    expect(facts).toEqual(expected(before, facts, stage.switchovers));
    expect(facts.flatMap((n) => [...n.ours, ...n.idleSlots])).toEqual([]);
    await waitForSessionsToClose(sample);

    expect(state).toMatchObject({ borrowed: [], leftUndone: [], compensations: [], skipped: [] });
    expect(currentFailure(state)).toBeUndefined();
    // On a busy host, a switchover blocks writes for long enough to be reported.
    expect(
      state.timeline.filter((e) => e.kind === 'failure' && !e.text.startsWith('Writes are blocked')),
    ).toEqual([]);
    const changes = Object.values(await bench.changes(state.run.id));
    const installs = changes.map((actions) => actions.filter((a) => a === 'install').length);
    expect(firstThenSorted(installs)).toEqual(stage.installs);
    if (stage.load) {
      expect(state.writes?.acknowledged).toBeGreaterThan(0);
      expect(state.writes).toMatchObject({ lost: 0, lostKeys: [] });
    } else {
      expect(state.writes).toBeUndefined();
    }
    // A run that installed nothing must not have stopped or started a node either.
    if (stage.installs.every((n) => n === 0)) expect(changes).toEqual([[], [], []]);
  });
});

const decisionsIn = (state: RunState, action: string) => state.decisions.filter((d) => d.action === action);
