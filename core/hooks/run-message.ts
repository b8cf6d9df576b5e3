import { type RunSummary, summarizeRun } from '../api/summary.js';
import { counted } from '../format.js';
import { kindOf } from '../kinds/registry.js';
import { chaptersOf, isOver } from '../pipeline/chapter.js';
import { documentOf } from '../run/documents.js';
import type { RunState } from '../run/state.js';
import { approveCommand } from '../run/view.js';
import { outcomeTexts } from '../run/wording.js';
import type { ClusterSpec } from '../spec.js';
import { clipText } from '../train/text.js';
import { messageId, receiverKey } from './delivery.js';
import type { NotifyTarget } from './spec.js';
import type { Message } from './state.js';

/** The JSON body that a webhook receives. */
export interface RunMessage extends Message {
  readonly kind: 'approval-wanted' | 'blocked' | 'warning' | 'ended';
  readonly cluster: string;
  readonly at: string;
  readonly run: RunSummary;
}

export interface Receiver {
  readonly to: NotifyTarget;
  /** The cluster of the stage that configures the receiver. */
  readonly cluster: ClusterSpec;
}

/** In a pipeline, the receivers of earlier stages stay subscribed. */
export const receiversOf = (state: RunState): Receiver[] =>
  chaptersOf(state)
    .flatMap(({ spec }) =>
      [...(spec.cluster.notify ?? []), ...(documentOf(spec).notify ?? [])].map((to) => ({
        to,
        cluster: spec.cluster,
      })),
    )
    .filter(({ to }, i, all) => all.findIndex((other) => receiverKey(other.to) === receiverKey(to)) === i);

const warningOf = (state: RunState) => kindOf(state).warning?.(state);

type Occasion = Pick<RunMessage, 'id' | 'kind' | 'at'>;

/** Identifies the reason to notify, if there is one. The ID stays the same for as long as the reason lasts. */
export function occasionOf(state: RunState): Occasion | undefined {
  const { status, run } = state;
  const occasion = (kind: Occasion['kind'], at: string, ...key: string[]): Occasion => ({
    id: messageId(run.id, kind, ...key),
    kind,
    at,
  });
  const warning = warningOf(state);
  if (status.kind === 'waiting-for-approval') {
    const { since, step } = status.approval;
    if (!warning || warning.at <= since) return occasion('approval-wanted', since, step, since);
  }
  if (status.kind === 'blocked') {
    const { at, code, step } = status.failure;
    // A failure without a step is retried automatically and can recur quickly, so only its hour identifies it.
    return occasion('blocked', at, code, step === undefined ? at.slice(0, 13) : at);
  }
  if (warning) return occasion('warning', warning.at, warning.at);
  return status.kind === 'ended' && isOver(state) ? occasion('ended', status.at) : undefined;
}

export function buildMessage(state: RunState, occasion: Occasion): RunMessage {
  const run = summarizeRun(state);
  const warning = occasion.kind === 'warning' ? warningOf(state) : undefined;
  const news = warning ? `needs attention. ${warning.text}.` : describeStatus(run);
  const text = clipText(`The run on ${run.cluster} (target: ${run.target}) ${news}`, 2000);
  return { ...occasion, cluster: run.cluster, text, commands: commandsFor(state, run), run };
}

function describeStatus({ approval, outcome, failure, writes, cleanupTasks }: RunSummary): string {
  if (approval)
    return `needs approval for step ${approval.step}: ${approval.title}. The request expires at ${approval.expiresAt}.`;
  const cause = failure ? ` ${failure.code}: ${failure.message}.` : '';
  if (outcome === 'running') return `is blocked.${cause} ${failure?.remedy ?? ''}`;
  const probe = writes ? ` Probe writes: ${writes.acknowledged} acknowledged, ${writes.lost} lost.` : '';
  const cleanup =
    cleanupTasks > 0 ? ` The report lists ${counted(cleanupTasks, 'manual cleanup task')}.` : '';
  return `${outcomeTexts[outcome]}.${probe}${cleanup}${cause}`;
}

function commandsFor(state: RunState, { cluster, runId, outcome }: RunSummary): string[] {
  if (outcome !== 'running') return [`rollgate report ${cluster} --run-id ${runId}`];
  const retry = state.status.failure?.step === undefined ? undefined : `rollgate retry ${cluster}`;
  return [`rollgate status ${cluster}`, approveCommand(state) ?? retry].filter((c) => c !== undefined);
}
