import {
  type EffectContext,
  type Fence,
  type FencedSwitchover,
  type NodeId,
  RollgateError,
  type ReconcileInput,
  cascadingReplicas,
} from '../../core/index.js';
import type {
  ChangeCommand,
  CommandResult,
  NodeCommand,
  Observation,
  SwitchoverCommand,
} from '../../core/switchover/state.js';
import type { Clients } from '../clients.js';
import { sleep } from '../effect.js';
import { type Journal, recordEvent, timestamped } from './journal.js';

export interface SwitchoverDeps {
  readonly switchover: FencedSwitchover;
  readonly clients: Clients;
  readonly input: ReconcileInput;
  readonly ctx: EffectContext;
  readonly journal: Journal;
  /** The primary that is restarted in place. If it keeps its role, read sessions need not move. */
  readonly restarted?: NodeId;
}

interface CommandDeps extends SwitchoverDeps {
  /** Returns the time since this attempt started. */
  readonly elapsedMs: () => number;
  /** The time used by earlier attempts if this is a retry of a switchover, and otherwise 0. */
  readonly resumedAfterMs: number;
}

const recoveryEvents = {
  abandon: (node: NodeId) => `Forced ${node} to stop because its clean shutdown did not complete`,
  revive: (node: NodeId) => `Restarted ${node} to complete its interrupted promotion`,
  resume: (node: NodeId) => `Restored ${node} as the primary`,
  restrain: (node: NodeId) => `Stopped ${node} to cancel its pending promotion`,
};

export async function execute(
  deps: CommandDeps,
  command: Exclude<SwitchoverCommand, { kind: 'finish' }>,
): Promise<Observation | CommandResult> {
  const { switchover, clients, input, ctx } = deps;
  if (command.kind === 'observe') {
    const { quick, known } = command;
    const nodes = await switchover.look(input.cluster, input.group, { quick, known }, ctx);
    return {
      kind: 'observed',
      nodes,
      clientsPaused: clients.arePaused,
      clientsOnPrimary: nodes.some((n) => n.kind === 'primary' && clients.areRoutedTo(n.node)),
      usesHandover: switchover.handover?.(input.cluster) !== undefined,
    };
  }
  if (command.kind === 'sleep') {
    await sleep(command.ms, ctx.signal);
    return { kind: 'completed' };
  }
  let fence: Fence | undefined;
  let stopRequestedAt: number | undefined;
  try {
    if (command.kind === 'fence')
      fence = await fencePrimary(deps, command, () => (stopRequestedAt ??= deps.elapsedMs()));
    else await applyChange(deps, command);
    return { kind: 'completed', fence, stopRequestedAt };
  } catch (error) {
    // The attempt ends if it was canceled or superseded by a newer one (`EFFECT_OVERTAKEN`), or if the error
    // is unexpected. Other errors are returned, so that the state machine can retry or revert.
    ctx.signal.throwIfAborted();
    if (!(error instanceof RollgateError) || error.code === 'EFFECT_OVERTAKEN') throw error;
    return { kind: 'completed', error, stopRequestedAt };
  }
}

async function fencePrimary(
  { switchover, clients, input: { cluster, pollMs }, ctx, journal }: CommandDeps,
  { node, epoch, heir: candidate, timeoutMs }: Extract<NodeCommand, { kind: 'fence' }>,
  onStopRequested: () => void,
): Promise<Fence> {
  const beforeStop = async (): Promise<void> => {
    // A prepared release expires quickly, so it is prepared as late as possible.
    await clients.prepareRelease(candidate);
    if (!clients.arePaused) await clients.hold(node);
    onStopRequested();
  };
  // A system that calls `beforeStop` itself does so after its checks, which shortens the pause.
  if (!switchover.callsBeforeStop) await beforeStop();
  const options = { timeoutMs, pollMs, epoch, heir: candidate, beforeStop };
  const fence = await switchover.fence(cluster, node, options, ctx);
  recordEvent(journal, node, `Fenced primary ${node} at position ${fence.position.text}`);
  return fence;
}

async function applyChange(
  deps: CommandDeps,
  command: Exclude<ChangeCommand, { kind: 'fence' }>,
): Promise<void> {
  const { switchover, input, ctx, journal } = deps;
  const { cluster, asides: nonPromotable } = input;
  if (command.kind === 'prepare') {
    journal.did.push(...timestamped(await switchover.quicken?.(cluster, ctx)));
    // This comes last so that its checks of the candidate are still valid at the fence.
    await switchover.makeReady?.(cluster, command.node, command.candidate, ctx);
  } else if (command.kind === 'clean-up') {
    await Promise.all(
      command.replicas.map((node) => switchover.tidy(cluster, node, ctx, cascadingReplicas(nonPromotable))),
    );
    journal.did.push(...timestamped(await switchover.reconcile?.(cluster, command.primary, ctx)));
  } else if (command.kind === 'release') await releaseClients(deps, command.node);
  else await changeNode(deps, command);
}

async function releaseClients(deps: CommandDeps, primary: NodeId): Promise<void> {
  const { clients, journal, resumedAfterMs, elapsedMs } = deps;
  const pausedMs = await clients.sendTo(
    primary,
    primary === deps.restarted ? { keepsRoles: true } : undefined,
  );
  // An earlier attempt may have paused the clients as soon as it started.
  const waitedMs =
    resumedAfterMs > 0 && clients.canPause ? Math.round(resumedAfterMs + elapsedMs()) : pausedMs;
  if (waitedMs === undefined) return;
  journal.clientsWaitedMs = Math.max(waitedMs, journal.clientsWaitedMs ?? 0);
  recordEvent(journal, primary, `Clients resumed on ${primary} (paused for at most ${waitedMs} ms)`);
}

async function changeNode(
  { switchover, clients, input, ctx, journal }: CommandDeps,
  command: Exclude<NodeCommand, { kind: 'fence' }>,
): Promise<void> {
  const { cluster, stopMs, pollMs, asides: nonPromotable } = input;
  const { node, timeoutMs } = command;
  const limits = { timeoutMs, pollMs };
  const record = (text: string): void => recordEvent(journal, node, text);
  switch (command.kind) {
    case 'handover': {
      const { from, epoch } = command;
      if (!clients.arePaused) await clients.hold(from);
      await switchover.handover?.(cluster)?.(from, { ...limits, epoch, heir: node }, ctx);
      journal.promotedAt = new Date().toISOString();
      record(`The cluster manager switched the primary from ${from} to ${node}`);
      break;
    }
    case 'promote': {
      const { old, begun: wasInterrupted } = command;
      const options = { ...limits, begun: wasInterrupted, staying: cascadingReplicas(nonPromotable) };
      // Fencing is idempotent, so after a crash it returns the existing fence.
      const fence =
        command.fence ??
        (await switchover.fence(cluster, old.node, { ...options, epoch: old.epoch, heir: node }, ctx));
      const { at, epoch, method } = await switchover.promote(cluster, node, fence, options, ctx);
      journal.promotedAt = at;
      record(`Promoted ${node} to primary (epoch ${epoch})${method === undefined ? '' : ` ${method}`}`);
      break;
    }
    case 'abandon':
    case 'revive':
    case 'resume':
    case 'restrain':
      await switchover[command.kind](cluster, node, limits, ctx);
      record(recoveryEvents[command.kind](node));
      break;
    case 'rejoin': {
      const { upstream } = command;
      const options = { ...limits, stopMs, staying: cascadingReplicas(nonPromotable) };
      await switchover.rejoin(cluster, node, upstream, options, ctx);
      record(`Configured ${node} to replicate from ${upstream}`);
      break;
    }
    case 'recover':
      // The primary crashed or was stopped externally while the cluster manager was suspended.
      await switchover.recover?.(cluster, node, limits, ctx);
  }
}
