import { setTimeout as delay } from 'node:timers/promises';
import type { RollgateClient, RunHandle } from '../../../client/index.js';
import { formationStages, RollgateError, type ClusterSpec, type RunState } from '../../../core/index.js';
import { type FormationStage, ClusterFormationSpec } from '../../../core/kinds/cluster-formation/spec.js';

/* Helpers for starting and following additional runs on the cluster of an etcd scenario. */

/** Returns the formation spec that the scenarios use, with `change` applied. */
export const formationOf = (
  cluster: ClusterSpec,
  change: Record<string, unknown> = {},
): ClusterFormationSpec =>
  ClusterFormationSpec.parse({
    name: 'f',
    cluster: cluster.name,
    seed: 'etcd-1',
    version: '3.6.16',
    expand: ['etcd-2', 'etcd-3'],
    soak: '300ms',
    probe: { writers: 4, interval: '50ms' },
    ...change,
  });

export const startFormation = (
  client: RollgateClient,
  cluster: ClusterSpec,
  change: Record<string, unknown> = {},
  { stages = formationStages, rollback }: { stages?: readonly FormationStage[]; rollback?: boolean } = {},
): Promise<RunHandle> =>
  client.startFormation({ cluster, formation: formationOf(cluster, change), stages, rollback });

export const ended = (handle: RunHandle): Promise<RunState> => handle.wait();

/** Retries `request` on retryable errors for up to a minute, for example while a killed worker restarts. */
export async function retryTransient<T>(request: () => Promise<T>): Promise<T> {
  const deadline = Date.now() + 60_000;
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (!(error instanceof RollgateError) || !error.retryable || Date.now() > deadline) throw error;
    }
    await delay(200);
  }
}

/** Polls the run until its state satisfies `predicate`. Tolerates a worker restart. */
export async function until(
  handle: RunHandle,
  description: string,
  predicate: (state: RunState) => boolean,
): Promise<RunState> {
  const deadline = Date.now() + 180_000;
  for (;;) {
    const state = await handle.status().catch((error: unknown) => {
      if (error instanceof RollgateError && error.retryable) return undefined;
      throw error;
    });
    if (state && predicate(state)) return state;
    if (Date.now() > deadline) {
      throw new Error(
        `never: ${description}; ${state?.status.kind ?? ''} ${state?.status.failure?.message ?? ''}`,
      );
    }
    await delay(100);
  }
}
