import {
  type Done,
  type EffectContext,
  type Fence,
  type FencedSwitchover,
  type NodeId,
  type NodeState,
  type SettledPrimary,
  type Settling,
  staying,
  type SwitchoverStep,
} from '../../core/index.js';
import type { Clients } from '../clients.js';

/**
 * `release`: clients are sent to a node that takes writes, before anything else is put right; `handover`: the
 * cluster's own manager moves the primary to `node`, in place of a fence.
 */
export type Step =
  | SwitchoverStep
  | { readonly kind: 'release'; readonly node: NodeId }
  | { readonly kind: 'handover'; readonly node: NodeId; readonly from: NodeId; readonly epoch: number };
type Act = Exclude<Step, { kind: 'done' | 'wait' | 'split' }>;

export interface Means {
  readonly switchover: FencedSwitchover;
  readonly clients: Clients;
}

/** What this call itself has done, which spares the clients a look that only a call after a crash needs. */
export interface Own {
  fence?: Fence;
  /** As the nodes have shown it, whoever has made it. */
  fenced?: SettledPrimary['fenced'];
  fencedAt?: number;
  /** The primary that this call has fenced, and the replicas untouched until then; empty after the next effect. */
  known: readonly NodeState[];
  /** Whether a candidate may have been asked to take over since the fence. */
  asked: boolean;
  /** When the old primary was asked to stop, as far as this call knows. */
  stoppingSince?: number;
  /** How often the last primary did not start. */
  failedStarts: number;
  /** How often clients could not be held. */
  notHeld: number;
  promotedAt?: string;
  clientsWaitedMs?: number;
  readonly did: Done[];
}

export const nothingDone = (): Own => ({ did: [], failedStarts: 0, notHeld: 0, known: [], asked: false });

/** The workflow receives events only when the activity returns, so each event carries its own time. */
export const eventNow = (node: NodeId, text: string): Done => ({
  node,
  text,
  isSentence: true,
  at: new Date().toISOString(),
});

/** Adds the current time to the changes that a system has just reported. */
export const timestamped = (changes: readonly Done[] = []): Done[] =>
  changes.map((change) => ({ ...change, at: change.at ?? new Date().toISOString() }));

export const reportOf = ({ did, fenced, promotedAt, clientsWaitedMs }: Own): SettledPrimary => ({
  did,
  ...(fenced && { fenced }),
  ...(promotedAt !== undefined && { promotedAt }),
  ...(clientsWaitedMs !== undefined && { clientsWaitedMs }),
});

/** @returns what was done, in words */
export async function act(
  { switchover, clients }: Means,
  { cluster, stopMs, startMs, pollMs, asides }: Settling,
  step: Exclude<Act, { kind: 'release' }>,
  own: Own,
  leftMs: number,
  ctx: EffectContext,
): Promise<string> {
  const { node } = step;
  switch (step.kind) {
    case 'fence': {
      const limits = { timeoutMs: Math.min(stopMs, leftMs), pollMs };
      const beforeStop = async (): Promise<void> => {
        if (!clients.wait) await clients.hold(node);
        own.stoppingSince ??= performance.now();
      };
      const { epoch, heir } = step;
      if (!switchover.callsBeforeStop) await beforeStop();
      own.fence = await switchover.fence(cluster, node, { ...limits, epoch, heir, beforeStop }, ctx);
      own.asked = false;
      own.fencedAt = performance.now();
      return `Fenced primary ${node} at position ${own.fence.position.text}`;
    }
    case 'handover': {
      const { from, epoch } = step;
      if (!clients.wait) await clients.hold(from);
      const options = { timeoutMs: leftMs, pollMs, epoch, heir: node };
      await switchover.handover?.(cluster)?.(from, options, ctx);
      own.promotedAt = new Date().toISOString();
      return `The cluster manager switched the primary from ${from} to ${node}`;
    }
    case 'promote': {
      const limits = { timeoutMs: leftMs, pollMs, begun: step.begun, staying: staying(asides) };
      const { node: old, epoch } = step.old;
      // After a crash the fence is read again from the old primary's host, where it stands.
      const fence =
        own.fence ?? (await switchover.fence(cluster, old, { ...limits, epoch, heir: node }, ctx));
      own.asked = true;
      const { at, epoch: after } = await switchover.promote(cluster, node, fence, limits, ctx);
      own.promotedAt = at;
      return `Promoted ${node} to primary (epoch ${after})`;
    }
    case 'abandon':
      own.stoppingSince ??= performance.now();
      await switchover.abandon(
        cluster,
        node,
        { timeoutMs: Math.max(0, own.stoppingSince + stopMs - performance.now()), pollMs },
        ctx,
      );
      return `Forced ${node} to stop because its clean shutdown did not complete`;
    case 'revive':
      await switchover.revive(cluster, node, { timeoutMs: startMs, pollMs }, ctx);
      return `Restarted ${node} to complete its interrupted promotion`;
    case 'resume':
      await switchover.resume(cluster, node, { timeoutMs: startMs, pollMs }, ctx);
      return `Restored ${node} as the primary`;
    case 'restrain':
      await switchover.restrain(cluster, node, { timeoutMs: stopMs, pollMs }, ctx);
      return `Stopped ${node} to cancel its pending promotion`;
    case 'rejoin':
      await switchover.rejoin(
        cluster,
        node,
        step.upstream,
        { timeoutMs: startMs, stopMs, pollMs, staying: staying(asides) },
        ctx,
      );
      return `Configured ${node} to replicate from ${step.upstream}`;
  }
}
