import { onTestFinished } from 'vitest';
import { type ClusterSpec, type EffectContext, groupsIn } from '../../core/index.js';
import { createDeployment } from '../../lab/valkey/deployment.js';
import { createAdapters } from '../../adapters/registry/adapters.js';
import { createSecretResolver } from '../../adapters/registry/secrets.js';

/** Starts a deployment for the current test, with helpers that call the built-in system directly. */
export async function startSystem(options: Parameters<typeof createDeployment>[0]) {
  const sample = await createDeployment(options);
  onTestFinished(() => sample.destroy());
  const system = createAdapters({ secrets: createSecretResolver({}) }).system(sample.cluster.system);
  const ctx: EffectContext = {
    signal: new AbortController().signal,
    heartbeat: () => undefined,
    runId: 'test',
  };
  return {
    sample,
    system,
    ctx,
    /** Returns the codes of the blockers that a plan would find, except for asynchronous replication. */
    async blockers(cluster: ClusterSpec = sample.cluster): Promise<string[]> {
      const scope = { nodes: cluster.nodes.map(({ id }) => id), versions: [] };
      const all = [
        ...(await system.observe(cluster, ctx)).obstacles,
        ...((await system.rehearse?.(cluster, scope, ctx)) ?? []),
      ];
      return [...new Set(all.map(({ code }) => code))].filter((code) => code !== 'ASYNCHRONOUS_STORE').sort();
    },
    /** @param options.dieAt The step before which the switchover is abandoned, as if the worker had crashed. */
    switchOver(from: string, to: string, { dieAt = '', timeoutMs = 30_000 } = {}) {
      if (system.switchover?.kind !== 'transfer') throw new Error('the system has no transfer');
      const heartbeat = (details?: { kind?: string }): void => {
        if (details?.kind === dieAt) throw new Error('the worker died');
      };
      const move = {
        group: groupsIn(sample.cluster)[0] ?? '',
        candidates: [to],
        epoch: 0,
        timeoutMs,
        pollMs: 20,
      };
      return system.switchover.transfer(sample.cluster, from, move, { ...ctx, heartbeat });
    },
  };
}
