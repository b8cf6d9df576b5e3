import { describe, expect, it } from 'vitest';
import { type NodeId, outcomeOf } from '../../../core/index.js';
import { describeClientReport } from '../../../lab/patroni/clients.js';
import { callPatroniApi, untilCleanedUp, versionsOf } from '../../../lab/patroni/cluster.js';
import { failOverManually, freezeEtcdLeader, restartPatroni } from '../../../lab/patroni/faults.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import type { ScenarioContext } from '../../../lab/scenario/run.js';
import { runPatroniScenario, type ServedCluster } from '../../../lab/scenario/patroni.js';
import { toldOf } from '../upgrade.js';

type Context = ScenarioContext<ServedCluster>;

/** Directly before the old primary is fenced. */
const primaryMoves = (): Promise<void> =>
  until('the primary moves', async () => 'pause' in ((await callPatroniApi('n1', 'config')) as object), 600_000);
const isReplaced = (context: Context, node: NodeId) =>
  context.until(`${node} is replaced`, (s) => s.step === `replace/${node}`);

describe('an upgrade under Patroni, disturbed', () => {
  it.each<{
    readonly what: string;
    /** Sessions are ended by it, and not by us. */
    readonly endsSessions?: boolean;
    readonly happens: (context: Context) => Promise<(() => Promise<void>) | undefined>;
  }>([
    {
      // On the replica that is next, and on the primary.
      what: 'Patroni restarts with its server',
      endsSessions: true,
      async happens(context) {
        await isReplaced(context, 'n2');
        await restartPatroni('n3');
        await isReplaced(context, 'n3');
        await restartPatroni('n1');
        return undefined;
      },
    },
    {
      what: 'Patroni restarts in a switchover',
      async happens() {
        await primaryMoves();
        await restartPatroni('n1');
        return undefined;
      },
    },
    {
      what: 'etcd loses its leader in a switchover',
      async happens() {
        await primaryMoves();
        return freezeEtcdLeader();
      },
    },
    {
      what: 'a colleague fails over in a switchover',
      endsSessions: true,
      async happens({ sample }) {
        await primaryMoves();
        await failOverManually(sample);
        return undefined;
      },
    },
  ])('R-ROLL-8, R-TRUTH-1: $what', async ({ happens, endsSessions = false }) => {
    let isOver: (() => Promise<void>) | undefined;
    const { state } = await runPatroniScenario({
      during: async (context) => {
        isOver = await happens(context);
      },
      after: async ({ sample }, { state: ended }) => {
        await isOver?.();
        expect(outcomeOf(ended), toldOf(ended)).toBe('completed');
        await untilCleanedUp(sample);
        expect(await versionsOf(sample)).toEqual(['17.10', '17.10', '17.10']);
        const account = await sample.clients.finish();
        console.log(`${toldOf(ended)}\n${describeClientReport(account)}`);
        expect(account.lost).toBe(0);
        const errors = Object.keys(account.errors);
        // Held for too long, by PgBouncer's word or by their own.
        expect(endsSessions ? errors.filter((e) => /timeout/i.test(e)) : errors).toEqual([]);
      },
    });
    expect(state.writes).toMatchObject({ lost: 0 });
  });
});
