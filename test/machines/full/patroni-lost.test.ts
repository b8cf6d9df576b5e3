import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { settlePrimary } from '../../../activities/switchover/settle-primary.js';
import type { EffectContext, FencedSwitchover, NodeId, ReconcileResult } from '../../../core/index.js';
import { boot, cutPower, onMachine } from '../../../lab/machines/machine.js';
import { machineOf } from '../../../lab/machines/postgres-cluster.js';
import { describeClientReport, lightLoad, startClients } from '../../../lab/patroni/clients.js';
import {
  callPatroniApi,
  createPatroniCluster,
  dataDir,
  type PatroniCluster,
  untilPatroniHealthy,
} from '../../../lab/patroni/cluster.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { createHosts } from '../../../adapters/registry/hosts.js';
import { createRouters } from '../../../adapters/registry/routers.js';
import { createSystems } from '../../../adapters/registry/systems.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';

interface Roles {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly other: NodeId;
  readonly epoch: number;
}

describe('a server or host is lost during a switchover under Patroni while the worker survives', () => {
  let sample: PatroniCluster;
  let directory: string;
  const ctx: EffectContext = {
    signal: new AbortController().signal,
    heartbeat: () => undefined,
    runId: 'test',
  };
  const system = createSystems({ host: createHosts(), secrets: createSecretResolver() })('postgres');
  const deps = { system: () => system, router: createRouters() };

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'rollgate-patroni-'));
    sample = await createPatroniCluster({ name: 'lost', directory });
  });
  afterAll(async () => {
    await sample.destroy();
    await rm(directory, { recursive: true });
  });

  /** Repeats the reconciliation until there is a primary, as a run does. */
  async function reconcile({ from, to, epoch }: Roles): Promise<ReconcileResult> {
    const { cluster } = sample;
    for (;;) {
      const settled = await settlePrimary(
        deps,
        {
          cluster,
          group: cluster.nodes[0]?.group ?? '',
          runId: ctx.runId,
          move: { from, candidates: [to], epoch, timeoutMs: 15_000 },
          stopMs: 60_000,
          startMs: 60_000,
          pollMs: 20,
        },
        ctx,
        60_000,
      );
      if (settled.waiting === undefined) return settled;
    }
  }

  const killServer = (node: NodeId) =>
    onMachine(machineOf(node), `kill -9 $(head -1 ${dataDir}/postmaster.pid)`);

  it.each<{
    readonly what: string;
    readonly happens: (switchover: FencedSwitchover, roles: Roles) => Promise<unknown>;
    /** The host that loses power. */
    readonly gone?: 'from' | 'other';
    /** The state of the lost member is unknown, so the switchover is rejected and the primary keeps accepting writes. */
    readonly isRejected?: true;
  }>([
    { what: 'the primary server crashes', happens: (_, { from }) => killServer(from) },
    {
      what: 'a third host loses power before the fence',
      happens: (_, { other }) => cutPower(machineOf(other)),
      gone: 'other',
      isRejected: true,
    },
    {
      what: 'a third host loses power after the fence',
      async happens(switchover, { from, to, other, epoch }) {
        const limits = { timeoutMs: 20_000, pollMs: 20 };
        await switchover.fence(sample.cluster, from, { ...limits, epoch, heir: to }, ctx);
        await cutPower(machineOf(other));
      },
      gone: 'other',
    },
    {
      what: 'the primary host loses power',
      happens: (_, { from }) => cutPower(machineOf(from)),
      gone: 'from',
    },
  ])('R-ROLL-7: $what', async ({ what, happens, gone, isRejected }) => {
    await untilPatroniHealthy(sample);
    const members = await sample.members();
    const named = (role: string): NodeId => members.find((m) => m.role === role)?.name ?? '';
    const epoch = members.find((m) => m.role === 'leader')?.timeline ?? 0;
    const roles: Roles = { from: named('leader'), to: named('sync_standby'), other: named('replica'), epoch };
    const { switchover } = system;
    if (switchover?.kind !== 'fence') throw new Error('it has no fence');
    const clients = await startClients({ ...lightLoad, readers: 0 });
    try {
      await switchover.prepare(sample.cluster, roles.from, [roles.to], ctx);
      await happens(switchover, roles);
      const settling = reconcile(roles);
      const before = clients.confirmed();
      await until('writes go on', () => Promise.resolve(clients.confirmed() > before + 100));
      const settled = await settling;
      console.log(what, JSON.stringify(settled));
      if (isRejected)
        expect(settled).toMatchObject({ did: [], primary: roles.from, refused: { code: 'HOST_UNKNOWN' } });
      if (gone) await boot(machineOf(roles[gone]));
      await untilPatroniHealthy(sample);
      expect(await callPatroniApi(roles.to, 'config')).not.toHaveProperty('pause');
      const account = await clients.finish();
      console.log(`${what}: ${describeClientReport(account)}`);
      expect(account.lost).toBe(0);
    } finally {
      await clients.leave();
    }
  });
});
