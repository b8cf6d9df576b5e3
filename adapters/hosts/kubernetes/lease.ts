import type { V1Lease } from '@kubernetes/client-node';
import { z } from 'zod';
import {
  describeHolder,
  isLockConflict,
  type NodePorts,
  RollgateError,
  type EffectContext,
} from '../../../core/index.js';
import { throwRevoked, throwSuperseded } from '../records/fencing-token.js';
import { HolderRecord } from '../records/run-lock.js';
import { kubectl, type PodNode, setName } from './objects.js';

/* Stores the lock, the fencing token and the run's progress in one Lease per StatefulSet, which outlives its pods. */

const annotation = 'rollgate/state';

const State = z.looseObject({
  format: z.literal(1),
  token: z.number().optional(),
  holder: HolderRecord.optional(),
  /** The runs that `rollgate recover` has revoked. */
  revoked: z.array(z.string()).optional(),
  /** The images that pods ran before an upgrade, by version, so that a rollback uses the same digest. */
  previous: z.record(z.string(), z.string()).optional(),
  /** Valid only while `holder` is unchanged. */
  run: z
    .looseObject({
      /** The image that last passed the check for each pod. */
      checked: z.record(z.string(), z.string()).optional(),
      /** `wait` means that the template lacks the version, and `patch` that the pods get it regardless. */
      target: z
        .object({ version: z.string(), image: z.string(), method: z.enum(['evict', 'patch', 'wait']) })
        .optional(),
      /** The number of ready pods before the first replacement. Some charts keep their standbys unready. */
      readyPods: z.number().optional(),
      /** The pod and image that an activity set out to replace, so that its retry spares the replacement. */
      stop: z.object({ activity: z.number(), uid: z.string(), imageId: z.string().optional() }).optional(),
    })
    .optional(),
});
type State = z.infer<typeof State>;
export type RunRecord = NonNullable<State['run']>;

export const leaseName = ({ settings }: PodNode): string => `rollgate-${settings.statefulSet}`;
const leasesPath = ({ settings }: PodNode): string =>
  `/apis/coordination.k8s.io/v1/namespaces/${settings.namespace}/leases`;
const removalHint = (node: PodNode): string =>
  `If no run is active, remove the lock: ${kubectl(node, `delete lease ${leaseName(node)}`)}`;

async function readLease(node: PodNode): Promise<{ lease: V1Lease | undefined; state: State }> {
  const { body: lease } = await node.api<V1Lease>(`${leasesPath(node)}/${leaseName(node)}`, { allow: [404] });
  try {
    return {
      lease,
      state: State.parse(JSON.parse(lease?.metadata?.annotations?.[annotation] ?? '{"format":1}')),
    };
  } catch (cause) {
    throw new RollgateError(
      'FORMAT_UNKNOWN',
      `could not parse annotation ${annotation} of Lease ${leaseName(node)}`,
      `Use the rollgate release that wrote it. ${removalHint(node)}`,
      { cause },
    );
  }
}

/** `run` is empty unless the calling run has the lock. */
export async function readState(node: PodNode): Promise<State & { run: RunRecord }> {
  const { state } = await readLease(node);
  return { ...state, run: (state.holder?.runId === node.ctx.runId && state.run) || {} };
}

/** Applies a change by compare-and-swap, together with the fencing token. */
async function update(node: PodNode, change: (state: State) => Partial<State>): Promise<void> {
  const { api, ctx } = node;
  const name = leaseName(node);
  for (;;) {
    const { lease, state } = await readLease(node);
    if (ctx.token !== undefined && state.revoked?.includes(ctx.runId)) throwRevoked(ctx);
    if ((ctx.token ?? Infinity) < (state.token ?? 0)) throwSuperseded(node.id, ctx);
    const next = { ...state, ...change(state), token: ctx.token ?? state.token };
    if (JSON.stringify(next) === JSON.stringify(state)) return;
    const annotations = { ...lease?.metadata?.annotations, [annotation]: JSON.stringify(next) };
    const body = {
      metadata: { ...lease?.metadata, name, annotations },
      spec: { holderIdentity: next.holder?.runId },
    };
    const { error } = lease
      ? await api(`${leasesPath(node)}/${name}`, { method: 'PUT', body, allow: [409] })
      : await api(leasesPath(node), { method: 'POST', body, allow: [409] });
    if (error === undefined) return;
  }
}

/**
 * Every change to a pod or template follows a call of this function.
 * @throws EFFECT_OVERTAKEN, or DATA_HELD unless the run has the lock.
 */
export const recordProgress = (
  node: PodNode,
  progress: RunRecord,
  previous?: State['previous'],
): Promise<void> =>
  update(node, (state) => {
    if (state.holder?.runId !== node.ctx.runId) {
      throw new RollgateError(
        'DATA_HELD',
        `this run does not have the lock on ${setName(node)}, because Lease ${leaseName(node)} was deleted or taken over`,
        'Abort the run, and start it again.',
      );
    }
    const checked = { ...state.run?.checked, ...progress.checked };
    return { run: { ...state.run, ...progress, checked }, previous: { ...state.previous, ...previous } };
  });

export const createLock = (bind: (ctx: EffectContext) => PodNode): NodePorts['lock'] => ({
  claim: (ctx) => update(bind(ctx), () => ({})),
  holder: async (ctx) => (await readState(bind(ctx))).holder,
  acquire(wanted, ctx) {
    const node = bind(ctx);
    return update(node, ({ holder }) => {
      if (holder && isLockConflict(holder, wanted)) {
        const { message } = describeHolder(node.id, holder, wanted);
        throw new RollgateError(
          'DATA_HELD',
          message,
          `Wait for the other run to finish. ${removalHint(node)}`,
        );
      }
      return holder?.runId === wanted.runId ? {} : { holder: wanted, run: undefined };
    });
  },
  async revoke(runIds, ctx) {
    await update(bind(ctx), ({ revoked = [] }) => ({ revoked: [...new Set([...revoked, ...runIds])] }));
    return (await readState(bind(ctx))).token ?? 0;
  },
  async release(runId, ctx) {
    // A run that failed to get the lock must not supersede the holder with its fencing token.
    if ((await readState(bind(ctx))).holder?.runId !== runId) return;
    await update(bind(ctx), ({ holder }) =>
      holder?.runId === runId ? { holder: undefined, run: undefined } : {},
    );
  },
});
