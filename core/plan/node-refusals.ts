import { answers, healthy, isDistance } from '../gates/facts.js';
import { solePrimary } from '../gates/primary.js';
import { type GroupView, type NodeView, type Observed, valueOf } from '../view.js';
import { seesToPrimary } from './capabilities.js';
import { notLearned, orAccept, type PlanInput, removed } from './input.js';
import type { PlanNode, Refusal } from './plan.js';
import { artifactRefusals, unlearned } from './refusals.js';

const again = 'then plan again.';

/** Why one node forbids a run. `changes`: it would be taken down. */
export function nodeRefusals(
  input: PlanInput,
  group: GroupView,
  node: NodeView,
  changes: boolean,
): readonly Refusal[] {
  const unreachable = unreachableRefusal(node);
  if (unreachable) return [unreachable];
  const dark = darkFacts(group, node, changes);
  if (dark.length > 0) {
    return [
      {
        code: 'NODE_STATE_UNKNOWN',
        node: node.id,
        message: `not known of ${node.id}: ${dark.join('; ')}`,
        remedy: `Correct what is said there; where it is a privilege, the system's page in the docs lists them. Then plan again.`,
      },
    ];
  }
  return [
    ...servingRefusals(node),
    ...syncRefusals(input, group, node),
    ...(changes ? stopRefusals(input, node) : []),
  ];
}

export function unreachableRefusal(node: NodeView): Refusal | undefined {
  if (!answers(node)) return undefined;
  const why = node.reachable.kind === 'unknown' ? `: ${node.reachable.reason}` : '';
  return {
    code: 'NODE_UNREACHABLE',
    node: node.id,
    message: `${node.id} (${node.address}) does not answer${why}`,
    remedy: `Bring ${node.id} back, or make it reachable from the worker, ${again} Where a login has failed, correct that.`,
  };
}

/**
 * Every fact that a gate of the run will ask for: better refused now than held with a node out of service, or
 * between promotion and release.
 */
function darkFacts(group: GroupView, node: NodeView, changes: boolean): string[] {
  const isPrimary = group.primaries.includes(node.id);
  const facts: (readonly [string, Observed<unknown>])[] = [
    ['its role', node.role],
    ['its version', node.version],
    ['whether it serves', node.serving],
    ['which cluster its data belongs to', node.identity],
    ['its epoch', node.epoch],
  ];
  if (!isPrimary) {
    if (!node.aside) facts.push(['whether it is in sync', node.inSync]);
    if (!node.aside?.late) facts.push(['its lag', node.lag], ['which node it follows', node.upstream]);
    if (changes) facts.push(['its client transactions', node.inFlight]);
  }
  const dark = unlearned(facts);
  if (changes && node.stop.verdict === 'unknown') {
    dark.push(`whether it can be taken down (${node.stop.evidence})`);
  }
  return dark;
}

function servingRefusals(node: NodeView): Refusal[] {
  if (!healthy(node)) return [];
  return [
    {
      code: 'NODE_NOT_SERVING',
      node: node.id,
      message: `${node.id} (${node.address}) answers, but does not serve clients`,
      remedy: `Let ${node.id} finish starting, or see its log, ${again}`,
    },
  ];
}

function syncRefusals({ change, view }: PlanInput, group: GroupView, node: NodeView): Refusal[] {
  if (group.primaries.includes(node.id) || node.aside?.late) return [];
  const refusals: Refusal[] = [];
  const lag = valueOf(node.lag) ?? Number.NaN;
  const within = isDistance(lag) && lag <= change.maxLag;
  const isSynced = valueOf(node.inSync) === true || node.aside !== undefined;
  if (!isSynced || !within) {
    const state = valueOf(node.inSync) === true ? 'in sync' : 'not in sync';
    refusals.push({
      code: 'NOT_IN_SYNC',
      node: node.id,
      message: `${node.id} is ${state} and lags ${lag} ${view.positionUnit}; in sync and at most ${change.maxLag} ${view.positionUnit} are needed`,
      remedy: `Let ${node.id} catch up, ${again}`,
    });
  }
  const primary = solePrimary(group);
  const upstream = valueOf(node.upstream);
  if (primary !== undefined && upstream !== primary && node.aside?.follows === undefined) {
    refusals.push({
      code: 'NOT_FOLLOWING_PRIMARY',
      node: node.id,
      message: `${node.id} follows ${upstream ?? 'no node'}, not the primary ${primary}`,
      remedy: `Make ${node.id} follow ${primary} directly, ${again}`,
    });
  }
  return refusals;
}

/** The system's own word on quorum and redundancy without the node. */
function stopRefusals({ change }: PlanInput, node: NodeView): Refusal[] {
  const { verdict, evidence, window } = node.stop;
  if (verdict !== 'hold' || (window && change.accept.includes(window.name))) return [];
  return [
    {
      code: 'NO_QUORUM',
      node: node.id,
      message: `${node.id} cannot be taken down: ${evidence}`,
      remedy: orAccept(
        'Add a replica, or wait until the others are in sync, then plan again.',
        window?.name,
        window?.risk,
      ),
      acceptAs: window?.name,
    },
  ];
}

/** The target must be there, and the former version for a rollback. */
export function versionsOnHosts(input: PlanInput, changes: readonly PlanNode[]): readonly Refusal[] {
  return changes.flatMap((node) => [
    ...(node.to === removed
      ? []
      : artifactRefusals(input.artifacts, { node: node.id, version: node.to, purpose: 'the target' })),
    ...(node.from === notLearned
      ? []
      : [
          ...artifactRefusals(input.artifacts, {
            node: node.id,
            version: node.from,
            purpose: 'for a rollback',
          }),
          ...installedRefusal(input, node),
        ]),
  ]);
}

/** A run that installs nothing starts no node but a former primary, around a fence. */
export const installedOfPrimary = (input: PlanInput, changes: readonly PlanNode[]): readonly Refusal[] =>
  seesToPrimary(input.capabilities)
    ? changes.filter((n) => n.role === 'primary').flatMap((n) => installedRefusal(input, n))
    : [];

/** A switchover that is taken back starts the old primary again: with what its host has installed. */
export function installedRefusal({ installed }: PlanInput, node: PlanNode): Refusal[] {
  const record = installed[node.id];
  if (record && valueOf(record) === node.from) return [];
  const seen =
    record?.kind === 'known'
      ? `its host has ${record.value ?? 'no version'} recorded as installed`
      : `what its host has installed is not known${record ? `: ${record.reason}` : ''}`;
  return [
    {
      code: 'NOT_INSTALLED',
      node: node.id,
      message: `${node.id} runs ${node.from}, and ${seen}`,
      remedy: `Let the host's record name ${node.from} (the system's page in the docs shows how), then plan again: without it ${node.id} could not be started again as it was.`,
    },
  ];
}
