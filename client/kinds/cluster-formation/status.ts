import type { ClusterFormationSpec } from '../../../core/kinds/cluster-formation/spec.js';
import {
  type ClusterSpec,
  type DataMode,
  known,
  type Member,
  type NodeId,
  type Observed,
  type Obstacle,
  type RunState,
  unknown,
} from '../../../core/index.js';
import type { FormationView } from '../../../core/kinds/cluster-formation/activities.js';
import { line, type ViewLine, blocksOf, textTable } from '../../../core/run/view-block.js';
import { buildRunView } from '../../../core/run/view.js';
import type { Paint } from '../../cli/cli.js';
import { type FileOptions, stateWithFiles, withFiles } from '../../cli/options.js';
import { renderView } from '../../cli/run-frame.js';

/**
 * `hosted` is true if the member is a node in the cluster file, and `started` if its process has ever joined
 * the cluster.
 */
interface MemberStatus {
  readonly id: string;
  readonly node: NodeId | null;
  readonly hosted: boolean;
  readonly role: Member['role'];
  readonly leads: boolean;
  readonly started: boolean;
  readonly appliedIndex: number | null;
}

/**
 * The state of the seed before it becomes a member. `series` is the version that wrote its data, and
 * `coherent` is the result of the integrity check.
 */
interface StandaloneStatus {
  readonly running: boolean | null;
  readonly series: string | null;
  readonly members: readonly string[] | null;
  readonly coherent: boolean | null;
  readonly bytes: number | null;
  readonly freeBytes: number | null;
  readonly content: string | null;
}

/**
 * The JSON output of `form status`. A null value either does not apply or has its reason listed in `unknown`.
 */
export interface FormationStatus {
  readonly cluster: string;
  readonly system: string;
  readonly formation: string;
  readonly seed: NodeId;
  readonly mode: DataMode | 'unknown';
  readonly checkpoint: string | null;
  /** The time at which the checkpoint was reached, in ISO 8601 format. */
  readonly checkpointAt: string | null;
  readonly checkpointRun: string | null;
  /** The command that continues the formation. */
  readonly resumeHint: string | null;
  readonly standalone: StandaloneStatus | null;
  readonly leader: NodeId | null;
  readonly term: number | null;
  readonly members: readonly MemberStatus[] | null;
  /** The nodes in `spec.expand` that are not members, and whether their data directories are empty. */
  readonly outside: readonly { readonly node: NodeId; readonly empty: boolean | null }[];
  /** The problems found in the cluster that would block a run, each with its fix. */
  readonly obstacles: readonly Obstacle[];
  readonly unknown: readonly { readonly what: string; readonly reason: string }[];
  readonly run: RunState | null;
}

export type ObservedRun = Observed<RunState | undefined>;

export function formationStatus(input: {
  readonly cluster: ClusterSpec;
  readonly formation: ClusterFormationSpec;
  readonly view: FormationView;
  readonly observedRun: ObservedRun;
  readonly files: FileOptions;
}): FormationStatus {
  const { cluster, formation, view, observedRun, files } = input;
  const unknowns: { what: string; reason: string }[] = [];
  const read = <T>(what: string, fact: Observed<T>): T | null => {
    if (fact.kind === 'known') return fact.value;
    unknowns.push({ what, reason: fact.reason });
    return null;
  };
  const record = read('mode', view.mode);
  const leader = view.view ? read('leader', leaderOf(view)) : null;
  const group = view.view?.groups[0];
  const members = view.members ? read('members', view.members) : null;
  const run = read('status of the current run', observedRun);
  return {
    cluster: cluster.name,
    system: cluster.system,
    formation: formation.name,
    seed: formation.seed,
    mode: view.mode.kind === 'unknown' ? 'unknown' : (record?.mode ?? 'standalone'),
    checkpoint: record?.checkpoint ?? null,
    checkpointAt: record?.at ?? null,
    checkpointRun: record?.runId ?? null,
    resumeHint:
      view.mode.kind === 'unknown'
        ? null
        : withFiles(record?.resumeHint ?? 'rollgate form init -f FILE', files),
    standalone: view.standalone
      ? {
          running: read('process state of the standalone node', view.standalone.running),
          series: read("version that wrote the standalone node's data", view.standalone.series),
          members: read('member list of the standalone node', view.standalone.members),
          coherent: read("integrity of the standalone node's data", view.standalone.coherent),
          bytes: read('data size of the standalone node', view.standalone.bytes),
          freeBytes: read('free disk space on the standalone node', view.standalone.freeBytes),
          content: read("contents of the standalone node's database", view.standalone.content),
        }
      : null,
    leader,
    term: group ? read('term', group.epoch) : null,
    members:
      members?.map((member) => ({
        id: member.id,
        node: member.node ?? null,
        hosted: member.node !== undefined,
        role: member.role,
        leads: member.node !== undefined && member.node === leader,
        started: member.started,
        appliedIndex: read(`applied index of ${member.node ?? member.id}`, appliedIndexOf(view, member)),
      })) ?? null,
    outside: Object.entries(view.empty)
      .filter(([node]) => members?.some((m) => m.node === node) !== true)
      .map(([node, empty]) => ({
        node,
        empty: read(`contents of the data directory on ${node}`, empty),
      })),
    obstacles: view.view?.obstacles ?? [],
    unknown: unknowns,
    run: run ? stateWithFiles(run, files) : null,
  };
}

export const isConclusive = ({ mode, members, leader }: FormationStatus): boolean =>
  mode !== 'unknown' && (mode !== 'cluster' || (members !== null && leader !== null));

function leaderOf({ view }: FormationView): Observed<NodeId> {
  const [leader, ...others] = view?.groups[0]?.primaries ?? [];
  if (leader === undefined) {
    return unknown('none of the members in the cluster file reports being the leader');
  }
  return others.length === 0
    ? known(leader)
    : unknown(`multiple members report being the leader: ${[leader, ...others].join(', ')}`);
}

function appliedIndexOf({ view }: FormationView, member: Member): Observed<number> {
  if (member.node === undefined) {
    return unknown('the member was not queried because it is not in the cluster file');
  }
  const node = view?.groups.flatMap((g) => g.nodes).find((n) => n.id === member.node);
  if (!node) return unknown('the member was not queried');
  return node.position.kind === 'known' ? known(node.position.value.offset) : node.position;
}

export function formationFrame(status: FormationStatus, paint: Paint): string {
  const blocks = blocksOf([
    headerLines(status),
    status.standalone ? standaloneLines(status.standalone) : [],
    [...memberLines(status), ...status.outside.map((node) => line(outsideLine(node)))],
    status.obstacles.flatMap((o) => [
      line(`${o.code}${o.node === undefined ? '' : ` (${o.node})`}: ${o.message}`, 'attention'),
      line(`  Fix: ${o.remedy}`),
    ]),
    status.unknown.map((u) => line(`Could not determine the ${u.what}: ${u.reason}`, 'attention')),
    ...(status.run ? buildRunView(status.run, new Date().toISOString()) : []),
  ]);
  return renderView(blocks, paint);
}

function headerLines(status: FormationStatus): ViewLine[] {
  const { cluster, system, formation, seed, mode, checkpoint, checkpointAt, checkpointRun } = status;
  const after = status.run ? ' (after the current run finishes)' : '';
  const reached = `reached at ${checkpointAt ?? ''} by run ${checkpointRun ?? ''}`;
  return [
    line(`${cluster}: ${system} cluster formation from ${seed} (${formation})`, 'title'),
    line(`Mode        ${mode}`, mode === 'cluster' ? 'good' : mode === 'unknown' ? 'bad' : 'busy'),
    line(`Checkpoint  ${checkpoint === null ? 'none' : `${checkpoint}, ${reached}`}`),
    ...(status.resumeHint === null ? [] : [line(`Next step   ${status.resumeHint}${after}`)]),
  ];
}

function standaloneLines(s: StandaloneStatus): ViewLine[] {
  const facts = [
    describeFlag(s.running, 'running', 'stopped'),
    `version ${s.series ?? '?'}`,
    describeFlag(s.coherent, 'consistent', 'INCONSISTENT'),
    `members: ${s.members?.join(', ') ?? '?'}`,
    `${s.bytes ?? '?'} bytes used, ${s.freeBytes ?? '?'} bytes free`,
    ...(s.content === null ? [] : [`contains ${s.content}`]),
  ];
  return [line(`Standalone  ${facts.join('; ')}`)];
}

function memberLines({ mode, leader, term, members }: FormationStatus): ViewLine[] {
  const leadership = line(`Leader      ${leader ?? 'unknown'}, term ${term ?? 'unknown'}`);
  if (members === null) return mode === 'cluster' ? [leadership] : [];
  const columns = ['member', 'node', 'managed', 'role', 'started', 'applied index'];
  return [leadership, ...textTable(columns, members.map(memberRow))];
}

const memberRow = (m: MemberStatus): string[] => [
  m.id,
  m.node ?? '-',
  m.hosted ? 'yes' : 'no',
  m.leads ? 'leader' : m.role,
  m.started ? 'yes' : 'no',
  m.appliedIndex === null ? 'unknown' : String(m.appliedIndex),
];

const outsideLine = ({ node, empty }: FormationStatus['outside'][number]): string =>
  `${node} is not a member (data directory: ${describeFlag(empty, 'empty', 'not empty')})`;

const describeFlag = (fact: boolean | null, whenTrue: string, whenFalse: string): string =>
  fact === null ? `unknown whether ${whenTrue}` : fact ? whenTrue : whenFalse;
