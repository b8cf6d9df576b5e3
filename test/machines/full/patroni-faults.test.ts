import { describe, expect, it } from 'vitest';
import { type NodeId, outcomeOf } from '../../../core/index.js';
import { describeClientReport } from '../../../lab/patroni/clients.js';
import { callPatroniApi, untilCleanedUp, versionsOf } from '../../../lab/patroni/cluster.js';
import { failOverManually, freezeEtcdLeader, restartPatroni } from '../../../lab/patroni/faults.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import type { ScenarioContext } from '../../../lab/scenario/run.js';
import { runPatroniScenario, type ServedCluster } from '../../../lab/scenario/patroni.js';
import { runLog } from '../upgrade.js';

type Context = ScenarioContext<ServedCluster>;

/** Waits until Patroni is paused, which happens immediately before the primary is fenced. */
const waitForSwitchover = (): Promise<void> =>
  until(
    'the primary moves',
    async () => 'pause' in ((await callPatroniApi('n1', 'config')) as object),
    600_000,
  );
const waitForUpgrade = (context: Context, node: NodeId) =>
  context.until(`${node} is replaced`, (s) => s.step === `replace/${node}`);

describe('an upgrade under Patroni with injected faults', () => {
  it.each<{
    readonly what: string;
    /** Whether the fault itself terminates client sessions. */
    readonly endsSessions?: boolean;
    readonly happens: (context: Context) => Promise<(() => Promise<void>) | undefined>;
  }>([
    {
      // Patroni is restarted first on the next replica, then on the primary.
      what: 'Patroni restarts with its server',
      endsSessions: true,
      async happens(context) {
        await waitForUpgrade(context, 'n2');
        await restartPatroni('n3');
        await waitForUpgrade(context, 'n3');
        await restartPatroni('n1');
        return undefined;
      },
    },
    {
      what: 'Patroni restarts in a switchover',
      async happens() {
        await waitForSwitchover();
        await restartPatroni('n1');
        return undefined;
      },
    },
    {
      what: 'etcd loses its leader in a switchover',
      async happens() {
        await waitForSwitchover();
        return freezeEtcdLeader();
      },
    },
    {
      what: 'an operator fails over in a switchover',
      endsSessions: true,
      async happens({ sample }) {
        await waitForSwitchover();
        await failOverManually(sample);
        return undefined;
      },
    },
  ])('R-ROLL-8, R-TRUTH-1: $what', async ({ happens, endsSessions = false }) => {
    let endFault: (() => Promise<void>) | undefined;
    const { state } = await runPatroniScenario({
      during: async (context) => {
        endFault = await happens(context);
      },
      after: async ({ sample }, { state: ended }) => {
        await endFault?.();
        expect(outcomeOf(ended), runLog(ended)).toBe('completed');
        await untilCleanedUp(sample);
        expect(await versionsOf(sample)).toEqual(['17.10', '17.10', '17.10']);
        const account = await sample.clients.finish();
        console.log(`${runLog(ended)}\n${describeClientReport(account)}`);
        expect(account.lost).toBe(0);
        const errors = Object.keys(account.errors);
        // A timeout from PgBouncer or from a client means that clients were paused for too long.
        expect(endsSessions ? errors.filter((e) => /timeout/i.test(e)) : errors).toEqual([]);
      },
    });
    expect(state.writes).toMatchObject({ lost: 0 });
  });
});
