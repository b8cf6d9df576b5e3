import { gateNames, nothingLeftBehind, replicaGates, streamGates } from '../../gates/of-step.js';
import { byId, decidedRefusals, decidedSteps, hashOf } from '../../plan/hash.js';
import { acknowledgedRisks } from '../../plan/input.js';
import type { Plan, PlanNode, PlanStep, Refusal } from '../../plan/plan.js';
import { severalGroupsRefusals, unknownStepRefusals } from '../../plan/refusals.js';
import { finishStep, prepareStep, probeEffect } from '../../plan/steps.js';
import type { ClusterSpec, StorageMigrationSpec } from '../../spec.js';
import { duration, listed } from '../../format.js';
import type { Obstacle } from '../../view.js';
import { reverseAsynchronous, withoutAccepted } from './loss.js';
import type { MigrationView, Pair, Side } from './migration.js';
import { type Draft, stepsFromStandby } from './standby-plan.js';
import { comparisonStands } from './undo.js';

export interface MigrationPlanInput {
  readonly pair: Pair;
  readonly migration: StorageMigrationSpec;
  /** `undefined`: the system has no migration. */
  readonly view: MigrationView | undefined;
  /** What forbids any run on either cluster, from an observation of it. */
  readonly obstacles: readonly Obstacle[];
  /** Whether a router of the source takes its clients to whichever side takes the writes. */
  readonly takesClients?: boolean;
  /** ISO 8601. */
  readonly observedAt: string;
  readonly digest: (text: string) => string;
}

/** What a migration would do, in order, or why it is refused. Read-only and pure. */
export function planMigration(input: MigrationPlanInput): Plan {
  const { pair, migration, view } = input;
  const refusals = refusalsOf(input);
  const kind = refusals.length > 0 ? 'refused' : 'possible';
  const steps = kind === 'possible' ? stepsOf(input) : [];
  const nodes = [...nodesOf(pair, 'source', view), ...nodesOf(pair, 'destination', view)];
  const decided = {
    pair: { source: decidedOf(pair.source), destination: decidedOf(pair.destination) },
    migration,
    kind,
    versions: view?.versions,
    steps: decidedSteps(steps),
    refusals: decidedRefusals(refusals),
  };
  return {
    kind,
    hash: hashOf(decided, input.digest),
    cluster: pair.source.name,
    system: pair.source.system,
    target: `${pair.destination.name}${view ? ` (${view.versions.destination})` : ''}`,
    nodes,
    steps,
    refusals,
    windows: risksOf(input),
    notes: view ? notesOf(view) : [],
    routineNotes: view?.routineNotes ?? [],
    clientImpact: clientImpactOf(input),
    pointOfNoReturn: kind === 'possible' ? 'accept' : undefined,
    observedAt: input.observedAt,
  };
}

const decidedOf = ({ name, system, settings, nodes }: ClusterSpec): object => ({
  name,
  system,
  settings,
  nodes: byId(nodes),
});

/** Software stays where it is: the data moves. */
const nodesOf = (pair: Pair, side: Side, view: MigrationView | undefined): PlanNode[] => {
  const runs = view?.versions[side] ?? '';
  return pair[side].nodes.map(({ id, group }) => ({ id, group, role: side, from: runs, to: runs }));
};

function refusalsOf({ pair, migration, view, obstacles }: MigrationPlanInput): Refusal[] {
  const { source, destination } = pair;
  const shared = source.nodes.map((n) => n.id).filter((id) => destination.nodes.some((n) => n.id === id));
  const refusals = [source, destination].flatMap((side) =>
    severalGroupsRefusals(side, 'a major upgrade', 'Use a separate cluster file for each replication group.'),
  );
  if (source.system !== destination.system || !view) {
    refusals.push({
      code: 'NO_MIGRATION',
      message: `a major upgrade from ${source.name} (${source.system}) to ${destination.name} (${destination.system}) is not supported`,
      remedy: 'Use two clusters with `system: postgres`.',
    });
  }
  if (source.name === destination.name || shared.length > 0) {
    refusals.push({
      code: 'SAME_NODES',
      message:
        shared.length > 0
          ? `${source.name} and ${destination.name} have node IDs in common: ${shared.join(', ')}`
          : `spec.source and spec.destination both refer to ${source.name}`,
      remedy: 'Give each target node its own ID, address and data directory.',
    });
  }
  if (!migration.observe.synchronousReverse && !migration.accept.includes(reverseAsynchronous)) {
    refusals.push({
      code: 'WINDOW_NOT_ACCEPTED',
      message:
        'observe.synchronousReverse is false, so recent commits can be lost if the target cluster fails between cutover and finalization',
      remedy: `Set observe.synchronousReverse to true, or acknowledge the risk by adding ${reverseAsynchronous} to spec.accept.`,
      acceptAs: reverseAsynchronous,
    });
  }
  const neededMs = view?.shortestWritePauseMs ?? 0;
  if (neededMs > migration.cutover.maxWritePause) {
    refusals.push({
      code: 'WRITE_PAUSE_TOO_SHORT',
      message: `based on the measured latency, the cutover would pause writes for at least ${neededMs} ms, but cutover.maxWritePause is ${duration(migration.cutover.maxWritePause)}`,
      remedy: `Run the workers closer to both clusters, or set cutover.maxWritePause to ${Math.ceil((2 * neededMs) / 1000)}s.`,
    });
  }
  const ofSides = (view?.obstacles ?? []).filter((o) => migration.probe.enabled || o.code !== 'PROBE_LOGIN');
  refusals.push(...withoutAccepted([...ofSides, ...obstacles], migration));
  const left = [...(view?.residue.source ?? []), ...(view?.residue.destination ?? [])];
  if (left.length > 0) {
    refusals.push({
      code: 'LEFT_OVER',
      message: `found objects left by a previous major upgrade: ${listed([...new Set(left)])}`,
      remedy: `Make sure that no upgrade of ${source.name} is in progress, then remove the objects with \`rollgate major discard\`.`,
    });
  }
  return [...refusals, ...unknownStepRefusals(migration.approvals.before, approvable(migration))];
}

const approvable = ({ copy }: StorageMigrationSpec): Set<string> =>
  new Set([
    'start',
    'prepare',
    'export',
    'bootstrap',
    ...(copy.from === 'standby'
      ? ['dual-write', 'indexes', 'validate/first', 'replicas']
      : ['validate/export', 'dual-write']),
    'validate/cutover',
    'cutover',
    'observe',
    'accept',
  ]);

/** The steps until B is whole and current, where rows are copied. */
function stepsOfRows({ source, destination }: Pair, migration: StorageMigrationSpec): Draft[] {
  const { copy, validation } = migration;
  const [a, b] = [source.name, destination.name];
  return [
    {
      id: 'export',
      title: `Take a snapshot of ${a} and copy its schema`,
      reversibility: 'free',
      gates: [],
      effects: [
        `takes a consistent snapshot of ${a}; a replication slot retains all later changes until ${b} receives them`,
        `copies the roles and schema to ${b}, which does not accept client connections yet`,
      ],
    },
    {
      id: 'bootstrap',
      title: `Copy the data to ${b}`,
      reversibility: 'free',
      gates: [],
      effects: [
        `copies all rows from the snapshot (parallel streams: ${copy.streams}); an interrupted copy resumes where it stopped`,
        'builds indexes and constraints, and collects planner statistics',
      ],
    },
    {
      id: 'validate/export',
      title: 'Validate the copy against the snapshot',
      reversibility: 'free',
      gates: ['copies-equal'],
      effects: [
        `compares every row without blocking clients (parallel streams per cluster: ${validation.streams})`,
      ],
    },
    {
      id: 'dual-write',
      title: `Start replication from ${a} to ${b}`,
      reversibility: 'free',
      gates: gateNames({ stream: streamGates('forward', migration) }),
      effects: [`applies all changes made since the snapshot, and waits for ${b} to catch up`],
    },
  ];
}

function stepsOf({ pair, migration }: MigrationPlanInput): PlanStep[] {
  const { cutover, observe, approvals, probe, copy } = migration;
  const isFromStandby = copy.from === 'standby';
  const [a, b] = [pair.source.name, pair.destination.name];
  const pause = duration(cutover.maxWritePause);
  const drafts: Draft[] = [
    {
      ...prepareStep,
      gates: [],
      effects: [
        'creates temporary test tables on the source for the write probe',
        `${probeEffect(probe)}${probe.enabled ? ', which always writes to the active cluster' : ''}`,
        `creates tables that track the upgrade's progress on ${isFromStandby ? 'the source' : 'both clusters'} and blocks schema changes (DDL) on the source`,
      ],
    },
    ...(isFromStandby ? stepsFromStandby(pair, migration) : stepsOfRows(pair, migration)),
    {
      id: 'validate/cutover',
      title: 'Validate both clusters before cutover',
      reversibility: 'free',
      gates: gateNames({ ...nothingLeftBehind, copies: 'copies-equal' }),
      effects: [
        'repeats the preflight checks and compares the schemas',
        ...(isFromStandby
          ? [`compares every row again if the last validation is older than ${duration(comparisonStands)}`]
          : [
              `pauses writes for at most ${pause} to take matching snapshots of both clusters`,
              'compares every row in the source and target snapshots',
            ]),
      ],
    },
    {
      id: 'cutover',
      title: `Cut over to ${b}`,
      reversibility: 'cut-back',
      gates: gateNames(nothingLeftBehind, {
        stream: streamGates('forward', migration),
        replicas: replicaGates(migration),
      }),
      effects: [
        `repeats the preflight checks, and compares every row again if the last validation is older than ${duration(comparisonStands)}`,
        `starts ${observe.synchronousReverse ? 'synchronous' : 'asynchronous'} reverse replication from ${b} to ${a}`,
        ...(cutover.window
          ? [`waits for the cutover window, ${cutover.window.from}–${cutover.window.to} UTC`]
          : []),
        `fences ${a}; if that takes longer than ${pause}, the attempt is canceled and writes resume on ${a}`,
        `copies sequence values and enables writes on ${b} in a single transaction`,
      ],
    },
    {
      id: 'observe',
      title: `Monitor ${b} for ${duration(observe.for)} with reverse replication`,
      reversibility: 'cut-back',
      gates: gateNames({ copies: 'copies-equal', stream: streamGates('back', migration) }),
      effects: [
        'compares every row in snapshots of both clusters taken at the cutover',
        `keeps ${a} up to date, so that a rollback preserves the writes made on ${b}`,
        `reports any change on ${b} that cannot be replicated back to ${a}`,
      ],
    },
    {
      id: 'accept',
      title: `Finalize the upgrade and retire ${a}`,
      reversibility: 'none',
      gates: gateNames({ replicas: replicaGates(migration) }),
      effects: [
        "stops reverse replication and removes rollgate's objects from both clusters",
        `leaves ${a} fenced, with its data intact, for you to decommission`,
      ],
    },
    {
      ...finishStep,
      gates: [],
      effects: [
        ...(probe.enabled
          ? ['stops the write probe and verifies that every acknowledged write is present']
          : []),
        'removes the temporary test data and writes the report',
      ],
    },
  ];
  const asked = new Set([
    ...approvals.before,
    ...(cutover.approval ? ['cutover'] : []),
    ...(observe.acceptance ? ['accept'] : []),
  ]);
  return drafts.map((draft, i) => ({
    ...draft,
    action: { kind: 'migrate', step: draft.id },
    approval: asked.has(draft.id) || (i === 0 && asked.has('start')),
  }));
}

const clientImpactOf = ({ pair, migration, takesClients }: MigrationPlanInput): string[] => [
  `Writes pause during cutover, and for at most ${duration(migration.cutover.maxWritePause)} at the start of a validation.`,
  takesClients === true
    ? `Clients that use the configured proxies are redirected; others must reconnect to ${pair.destination.name}.`
    : `After cutover, clients must reconnect to ${pair.destination.name}.`,
  migration.observe.synchronousReverse
    ? 'Until finalization, DDL is blocked, and commits on the target also wait for the source.'
    : 'DDL is blocked until finalization.',
  'The inactive cluster is fenced, which can also lock out monitoring and backup tools.',
];

function risksOf({ migration, view, obstacles }: MigrationPlanInput): Plan['windows'] {
  const found = [...(view?.obstacles ?? []), ...obstacles].filter((o) => o.acceptAs !== reverseAsynchronous);
  const risks = acknowledgedRisks(found, migration.accept);
  if (migration.observe.synchronousReverse) return risks;
  const risk =
    'if the target cluster is permanently lost after cutover, commits that have not yet been replicated to the source are lost';
  return [...risks, { name: reverseAsynchronous, risk }];
}

function notesOf(view: MigrationView): string[] {
  const bytes = view.tables.reduce((n, t) => n + t.bytes, 0);
  // A look that has ended at an obstacle has counted nothing.
  const isUncounted = view.tables.length === 0 && view.obstacles.some((o) => o.acceptAs === undefined);
  const content = `data to migrate: ${Math.ceil(bytes / 1024 ** 2)} MiB (tables: ${view.tables.length}, sequences: ${view.sequences})`;
  return [...(isUncounted ? [] : [content]), ...(view.notes ?? []), ...(view.routineNotes ?? [])];
}
