import type { ClusterSpec } from '../spec.js';
import { machineUnasked, type NodeId, type Observed, type Obstacle, valueOf } from '../view.js';
import { distinctObstacles } from './distinct-obstacles.js';
import { groupsIn } from '../with-only.js';
import { orAccept } from './input.js';
import type { ArtifactReport, Refusal } from './plan.js';

/* Why a run of whatever kind is refused: upgrades, formations and migrations share these. */

/** For messages: what could not be learned, with the reason; what has the same one stands together. */
export function unlearned(facts: readonly (readonly [string, Observed<unknown>])[]): string[] {
  const byReason = new Map<string, string[]>();
  for (const [what, fact] of facts) {
    if (fact.kind === 'unknown') byReason.set(fact.reason, [...(byReason.get(fact.reason) ?? []), what]);
  }
  return [...byReason].map(([reason, all]) => `${all.join(', ')} (${reason})`);
}

/** A version must be on the host of a node as the cluster file declares it. */
export function artifactRefusals(
  artifacts: readonly ArtifactReport[],
  { node, version, purpose }: { node: NodeId; version: string; purpose: 'the target' | 'for a rollback' },
): Refusal[] {
  const state = artifacts.find((a) => a.node === node && a.version === version)?.state;
  if (state?.kind === 'ok') return [];
  const { code, seen, remedy } = problemOf(state, node, version);
  const noWayBack =
    purpose === 'for a rollback' && ['absent', 'missing', 'undeclared'].includes(state?.kind ?? '');
  return [
    {
      code: noWayBack ? 'NO_WAY_BACK' : code,
      node,
      message: `${version} (${purpose}) for ${node}: ${seen}`,
      remedy: `${remedy}${purpose === 'for a rollback' ? ' A rollback would need it.' : ''}`,
    },
  ];
}

function problemOf(
  state: Exclude<ArtifactReport['state'], { kind: 'ok' }> | undefined,
  node: NodeId,
  version: string,
): { code: string; seen: string; remedy: string } {
  switch (state?.kind) {
    case 'absent':
      return {
        code: 'ARTIFACT_ABSENT',
        seen: `there is nothing at ${state.path} on its host`,
        remedy: `Put ${version} at ${state.path} on the host of ${node}, then plan again.`,
      };
    case 'missing':
      return { code: 'ARTIFACT_ABSENT', seen: state.seen, remedy: `${state.remedy}, then plan again.` };
    case 'differs':
      return {
        code: 'ARTIFACT_MISMATCH',
        seen: `its host has sha256 ${state.actual}, the cluster file declares ${state.expected}`,
        remedy: `Put the declared artifact of ${version} on the host of ${node}; or, if you trust what is there, declare its digest (\`rollgate digest <directory>\`). Then plan again.`,
      };
    case 'undeclared':
      return {
        code: 'ARTIFACT_UNDECLARED',
        seen: 'the cluster file declares no artifact of it',
        remedy: `${state.remedy ?? `Add artifacts."${version}" (path and sha256, or packages) to the cluster file`}, then plan again.`,
      };
    case 'unknown':
      return {
        code: 'ARTIFACT_UNKNOWN',
        seen: `it could not be verified: ${state.reason}`,
        remedy: `Make it readable for the worker on the host of ${node}, then plan again.`,
      };
    case undefined:
      return { code: 'ARTIFACT_UNKNOWN', seen: 'it was not verified', remedy: 'Plan again.' };
  }
}

/** Whatever forbids the run, and was not accepted by name. */
export const obstacleRefusals = (obstacles: readonly Obstacle[], accepted: readonly string[]): Refusal[] =>
  distinctObstacles(obstacles)
    .filter((o) => o.acceptAs === undefined || !accepted.includes(o.acceptAs))
    .map((o) => ({
      code: o.code,
      node: o.node,
      message: o.message,
      remedy: orAccept(o.remedy, o.acceptAs),
      acceptAs: o.acceptAs,
    }));

/** Without rights every look at a machine fails, and each of these would name another remedy than the one that helps. */
export function withoutEchoesOfRights(refusals: readonly Refusal[]): Refusal[] {
  const isCause = ({ code }: Refusal): boolean => code === 'HOST_RIGHTS';
  const echoes = refusals.filter(isCause).map(({ node = '' }) => `node ${node}: ${machineUnasked}`);
  return refusals.filter((r) => isCause(r) || !echoes.some((echo) => r.message.includes(echo)));
}

/** A node that joins brings no data: what its directory holds may be somebody's. */
export function notEmptyRefusals(node: NodeId, empty: Observed<boolean> | undefined): Refusal[] {
  if (empty && valueOf(empty) === true) return [];
  const isUnread = empty?.kind === 'unknown';
  return [
    {
      code: 'TARGET_NOT_EMPTY',
      node,
      message: `the data directory of ${node} ${isUnread ? `cannot be read: ${empty.reason}` : 'is not empty'}`,
      remedy: isUnread
        ? 'Let it be an empty directory that can be read, then plan again.'
        : 'Move what is in it away, or name another directory, then plan again.',
    },
  ];
}

/** A run that is to be proven must be able to prove. */
export function probeRefusals(
  wanted: boolean,
  system: string,
  capabilities: { readonly probe?: boolean },
): Refusal[] {
  if (!wanted || capabilities.probe === true) return [];
  return [
    {
      code: 'PROBE_UNSUPPORTED',
      message: `the probe is on, and ${system} has none: no write ledger could be kept`,
      remedy: 'Set probe.enabled to false, and measure by other means.',
    },
  ];
}

/** Steps for which the spec wants an approval, and which the plan does not have. */
export const unknownStepRefusals = (before: readonly string[], known: ReadonlySet<string>): Refusal[] =>
  before
    .filter((name) => !known.has(name))
    .map((name) => ({
      code: 'UNKNOWN_STEP',
      message: `approvals.before names ${name}, which is no step of this plan`,
      remedy: `Use some of ${[...known].join(', ')}; or leave it out.`,
    }));

/** @param what is done for one replication group alone */
export function severalGroupsRefusals(cluster: ClusterSpec, what: string, remedy: string): Refusal[] {
  const groups = groupsIn(cluster);
  if (groups.length < 2) return [];
  const message = `${cluster.name} has the groups ${groups.join(', ')}, and ${what} is for one group alone`;
  return [{ code: 'SEVERAL_GROUPS', message, remedy }];
}

/** Names that a command gives, and the cluster file has not. */
export const unknownNodeRefusals = ({ name, nodes }: ClusterSpec, named: readonly NodeId[]): Refusal[] =>
  named
    .filter((node) => !nodes.some((n) => n.id === node))
    .map((node) => ({
      ...{ code: 'UNKNOWN_NODE', node, message: `${node} is no node of ${name}` },
      remedy: `Name one of ${nodes.map((n) => n.id).join(', ')}.`,
    }));
