import { type ActivityDependencies, effectInProgress } from '../../activities/index.js';
import {
  type Aside,
  type ClusterSpec,
  type ClusterView,
  type FeatureLevelView,
  type GateVerdict,
  type Guard,
  known,
  type Linearizability,
  type ModeRecord,
  type NodeView,
  type Observed,
  type Obstacle,
  otherServer,
  type ProbeRunner,
  type RehearsalObstacle,
  RollgateError,
  type Router,
  type RunState,
  type StopSafety,
  unknown,
  type WaitingWriter,
  type WriteLedger,
} from '../../core/index.js';
import type { Holder } from '../../core/ports/node/lock.js';
import type { UnwritableGroup } from '../../core/ports/probe.js';
import { ClusterSpec as ClusterSchema } from '../../core/spec.js';
import { type ModelDisks, newDisks } from './model-disks.js';
import { modelHost } from './model-host.js';
import {
  followLevel,
  levelIn,
  newCommanded,
  newLevels,
  settleLevels,
  understoodBy,
  type CommandedLevel,
  type ModelLevels,
} from './model-levels.js';
import { newMembers, spareNode, type ModelMembers } from './model-members.js';
import { isDetached, type ModelAttaching, type ModelLeading, newLeading } from './model-roles.js';
import { modelSystem } from './model-system.js';

export interface ModelNode {
  id: string;
  group: string;
  version: string;
  installed: string;
  role: 'primary' | 'replica' | 'learner';
  running: boolean;
  upstream?: string;
  lag: number;
  inSync: boolean;
  routed: boolean;
  aside?: Aside;
  /** Rollgate has stopped it, and not started it since. */
  ours: boolean;
  /** It went down without a shutdown. */
  killed?: boolean;
  /** What rollgate has left with its data. */
  guard?: Guard | undefined;
  oldestTransactionMs: number;
  /** What the running process does not tell. */
  silent: boolean;
  /** Its processes stand still: it does nothing, and what it is asked for waits. `asked` to stop, it does so then. */
  frozen?: 'frozen' | 'asked';
  identity: string;
  /** The feature level that its own data is on. */
  level: string | undefined;
  /** Where its log has the entry of that feature level, if a command has brought it. */
  levelSince?: number;
  /** In which it was the primary, or has followed one, last. */
  epoch: number;
  /** What clients have written, as far as it has it. */
  log: readonly number[];
}

/**
 * A replicated system in memory: for tests of the runs' own logic, not of any system's behaviour. With `feature levels` it
 * is of the other kind: its nodes agree on a feature level, it moves its primary by a committed operation, and it can save
 * and compare its copies. With `commanded` it is of the first kind, and a command changes its feature level. With `spares` or `standalone` it also keeps a list of its members: spares are in none yet,
 * and of a standalone the first node alone is there.
 */
export class Model {
  readonly nodes: ModelNode[];
  /** Of each group whose primary has moved. */
  readonly epochs = new Map<string, number>();
  /** Whether one operation moves the primary, also without feature levels. */
  readonly transfers: boolean;
  readonly attaching: ModelAttaching | undefined;
  readonly leading: ModelLeading | undefined;
  /** Effects that really changed something, in order: `stop pg-2`. */
  readonly effects: string[] = [];
  readonly reports: RunState[] = [];
  readonly settings = new Map<string, string | undefined>();
  scratch = false;
  probing = false;
  lost = 0;
  obstacles: Obstacle[] = [];
  /** What a switchover to one of these nodes would fail by. */
  rehearsal: (heirs: readonly string[]) => RehearsalObstacle[] = () => [];
  /** What taking these nodes out would fail by. */
  nodeRehearsal: (nodes: readonly string[]) => Obstacle[] = () => [];
  stopSafety: Record<string, StopSafety> = {};
  /** Artifacts that a host does not find or that differ. */
  brokenArtifacts = new Set<string>();
  /** By node: what `Host.identify` returns. */
  readonly hostIdentities = new Map<string, string>();
  /** Versions that start and die. */
  dyingVersions = new Set<string>();
  /** Nodes on which no canary arrives. */
  deaf = new Set<string>();
  /** The nodes on which archiving fails; `undefined`: the cluster does not archive. */
  brokenArchives: Set<string> | undefined;
  reversible: 'always' | 'never' | undefined = 'always';
  /** Called before a canary is written on a node. */
  onCanary: (from: string) => void = () => undefined;
  /** Of a cluster file with a mistake: node → the node whose data its host has. */
  readonly hosts = new Map<string, string>();
  /** Whether an observation compares what answers with what the host has. */
  comparesHosts = true;
  /** Called before each effect; may throw to make it fail. */
  onEffect: (effect: string) => void | Promise<void> = () => undefined;
  /** Called when a worker takes a task from its queue; may change what the task says. */
  onTask: (name: string, input: { notAfter?: number }) => void | Promise<void> = () => undefined;
  /** Nodes on whose machines the update timers are stopped. */
  readonly timersStopped = new Set<string>();
  /** Called when an effect has happened; may throw so that nobody learns of it. */
  afterEffect: (effect: string) => void | Promise<void> = () => undefined;
  readonly levels: ModelLevels | undefined;
  readonly command: CommandedLevel | undefined;
  readonly members: ModelMembers | undefined;
  /** What a comparison says, of a system that compares its copies and saves backups that nobody restores. */
  copies: Pick<GateVerdict, 'verdict' | 'observed'> | undefined;
  linearizability: Linearizability | undefined;
  readonly modes = new Map<string, ModeRecord>();
  readonly disks: ModelDisks = newDisks();
  /** `routing` of its cluster file. */
  routing: { readonly kind: string } = { kind: 'none' };
  /** No router has its nodes. */
  unrouted = false;
  /** Windows and freezes of its cluster file. */
  calendar: Pick<ClusterSpec, 'windows' | 'freezes'> = {};
  /** Who writes and waits; `undefined`: nobody looks. */
  waiting: WaitingWriter[] | undefined;
  /** The groups that do not acknowledge test writes. */
  unwritable: UnwritableGroup[] = [];
  /** Lock calls fail on the hosts of these nodes. */
  readonly inaccessible = new Set<string>();
  readonly locks = new Map<string, Holder>();
  /** Of a router that can hold them: where they write, whether they wait, and whom alone it can send them to. */
  clients: { at: string; wait: boolean; only?: string } | undefined;
  observeFailure: string | undefined;
  observedAtSkewMs = 0;
  /** A candidate does not reach the fence's position. */
  stuckCandidates = false;

  constructor(
    version = '1.0',
    ids: readonly string[] = ['a', 'b', 'c'],
    options: {
      readonly levels?: boolean;
      readonly commanded?: { readonly lowers: boolean };
      readonly spares?: readonly string[];
      readonly standalone?: boolean;
      readonly compared?: boolean;
      /** The group of each node, in their order; the first node of a group is its primary. */
      readonly groups?: readonly string[];
      readonly transfers?: boolean;
      /** What a node is when it has been started, until it is attached. */
      readonly attaches?: ModelAttaching['startsAs'];
      readonly handsOver?: boolean;
    } = {},
  ) {
    if (options.compared === true) this.copies = { verdict: 'pass', observed: 'all copies are equal' };
    const listed = options.standalone === true || options.spares !== undefined;
    this.levels = options.levels === true || listed ? newLevels(version) : undefined;
    const there = options.standalone === true ? ids.slice(0, 1) : ids;
    this.command = options.commanded && newCommanded(options.commanded);
    this.members = listed ? newMembers(there) : undefined;
    this.attaching = options.attaches && { startsAs: options.attaches, refuses: () => false };
    this.leading = options.handsOver === true ? newLeading(ids) : undefined;
    this.transfers = (options.transfers ?? this.attaching ?? this.leading ?? false) !== false;
    const groups = ids.map((_, i) => options.groups?.[i] ?? 'default');
    const firstOf = (i: number): string | undefined => ids[groups.indexOf(groups[i] ?? '')];
    const present = there.map((id, i): ModelNode => ({
      id,
      group: groups[i] ?? 'default',
      version,
      installed: version,
      role: id === firstOf(i) ? 'primary' : 'replica',
      running: true,
      upstream: id === firstOf(i) ? undefined : firstOf(i),
      lag: 0,
      inSync: true,
      routed: true,
      ours: false,
      oldestTransactionMs: 0,
      silent: false,
      identity: 'model-1',
      level: this.levels?.active,
      epoch: 1,
      log: [],
    }));
    const spares = [...ids.slice(there.length), ...(options.spares ?? [])];
    this.nodes = [...present, ...spares.map(spareNode)];
    this.settle();
  }

  /** Who takes part: every node, or every member where there is a list. */
  get present(): ModelNode[] {
    return this.nodes.filter((n) => this.members?.list.has(n.id) ?? true);
  }

  /** Of a model with a member list. */
  get member(): ModelMembers {
    if (!this.members) throw new Error('this model has no member list');
    return this.members;
  }

  node(id: string): ModelNode {
    const found = this.nodes.find((n) => n.id === id);
    if (!found) throw new RangeError(`no node ${id}`);
    return found;
  }

  get groups(): string[] {
    return [...new Set(this.nodes.map((n) => n.group))];
  }

  /** Those that take part in the group of this node. */
  around(id: string): ModelNode[] {
    return this.present.filter((n) => n.group === this.node(id).group);
  }

  primaryAround(id: string): ModelNode | undefined {
    return this.around(id).find((n) => n.running && n.role === 'primary');
  }

  /** Of a model with one group. */
  get primary(): ModelNode | undefined {
    return this.present.find((n) => n.running && n.role === 'primary');
  }

  /** Of a model with one group. */
  get epoch(): number {
    return this.epochIn('default');
  }

  set epoch(epoch: number) {
    this.epochs.set('default', epoch);
  }

  epochIn(group: string): number {
    return this.epochs.get(group) ?? 1;
  }

  nextEpoch(group: string): number {
    this.epochs.set(group, this.epochIn(group) + 1);
    return this.epochIn(group);
  }

  /** The latest effect that each node has seen; `undefined`: none is refused. */
  tokens: Map<string, number> | undefined = new Map();

  /** From now on an older effect changes nothing on this node. */
  claim(id: string | undefined): void {
    const token = effectInProgress()?.token;
    if (!this.tokens || token === undefined || id === undefined) return;
    if ((this.tokens.get(id) ?? 0) > token) {
      throw new RollgateError('EFFECT_OVERTAKEN', `an effect on ${id} comes too late`, 'Nothing to do.');
    }
    this.tokens.set(id, token);
  }

  /** One client writes everywhere in a group. @returns the nodes that have acknowledged it */
  write(n: number, standbys: number, group = 'default'): string[] {
    this.replicate();
    return this.present
      .filter((p) => p.group === group && p.running && !p.silent && p.role === 'primary')
      .filter((p) => {
        const followers = this.followersOf(p);
        for (const node of [p, ...followers]) node.log = [...node.log, n];
        return followers.length >= standbys;
      })
      .map((p) => p.id);
  }

  /** What each running replica has of its primary; one that has more than that follows no longer. */
  private replicate(): void {
    for (const p of this.present.filter((n) => n.running && !n.silent && n.role === 'primary')) {
      for (const f of this.followersOf(p)) f.log = p.log;
    }
  }

  private readonly followersOf = (p: ModelNode): ModelNode[] =>
    this.present.filter(
      (n) =>
        n.running &&
        n.frozen === undefined &&
        n.role === 'replica' &&
        n.upstream === p.id &&
        n.log.every((w, i) => p.log[i] === w),
    );

  /** As a signal does: one that is frozen ends when it goes on. */
  end(node: ModelNode): void {
    if (node.frozen === undefined) {
      node.running = false;
      return;
    }
    node.frozen = 'asked';
    throw new RollgateError('HOST_STOP_TIMED_OUT', `${node.id} does not end`, 'Wait.');
  }

  async effect(text: string, act: () => void): Promise<void> {
    await this.onEffect(text);
    this.claim(this.nodes.find((n) => n.id === text.split(/[ /]/)[1])?.id);
    this.replicate();
    act();
    this.replicate();
    this.effects.push(text);
    this.settle();
    await this.afterEffect(text);
  }

  private settle(): void {
    if (this.levels) settleLevels(this.levels, this.present);
    if (this.command) followLevel(this.command, this.present);
  }

  /** Of a model with feature levels. */
  get level(): ModelLevels {
    if (!this.levels) throw new Error('this model has no feature levels');
    return this.levels;
  }

  /** Of a model whose feature level a command changes. */
  get commanded(): CommandedLevel {
    if (!this.command) throw new Error('no command changes the feature level of this model');
    return this.command;
  }

  cluster(name: string): ClusterSpec {
    return ClusterSchema.parse({
      name,
      system: 'model',
      routing: this.routing,
      ...this.calendar,
      nodes: this.nodes.map((n, i) => ({
        id: n.id,
        group: n.group,
        address: `127.0.0.1:${i + 1}`,
        host: { kind: 'model' },
      })),
      artifacts: Object.fromEntries(
        (this.levels
          ? ['3.5.1', '3.5.2', '3.6.0', '3.6.1', '3.7.0']
          : ['1.0', '1.1', '1.2', '17.10', '17.11', '18.4', '18.5']
        ).map((v) => [v, { path: `/artifacts/${v}`, sha256: 'a'.repeat(64) }]),
      ),
    });
  }

  view(cluster: ClusterSpec): ClusterView {
    if (this.observeFailure !== undefined) {
      throw new RollgateError('SYSTEM_UNREACHABLE', this.observeFailure, 'Wait.');
    }
    this.settle();
    return {
      cluster: cluster.name,
      system: 'model',
      observedAt: new Date(Date.now() + this.observedAtSkewMs).toISOString(),
      positionUnit: 'entries',
      obstacles: [...this.obstacles, ...(this.comparesHosts ? this.elsewhere() : [])],
      groups: this.groups.map((id) => ({
        id,
        primaries: this.present
          .filter((n) => n.group === id && n.running && n.role === 'primary')
          .map((n) => n.id),
        epoch: known(this.epochIn(id)),
        durability: known('quorum'),
        ...(this.levels ? { featureLevel: this.levelView(this.levels) } : {}),
        ...(this.command
          ? { featureLevel: { active: known(levelIn(this.command, id)), downgrade: known(undefined) } }
          : {}),
        nodes: this.nodes
          .filter((n) => n.group === id && cluster.nodes.some((declared) => declared.id === n.id))
          .map((n) => this.nodeView(n)),
      })),
    };
  }

  private elsewhere(): Obstacle[] {
    return [...this.hosts].map(([node, other]) => ({
      code: otherServer,
      node,
      message: `the host of ${node} has the data of ${other}`,
      remedy: 'Correct the cluster file.',
    }));
  }

  private levelView({ active, downgrade, dark }: ModelLevels): FeatureLevelView {
    const when = <T>(what: string, value: T): Observed<T> =>
      dark.has(what) ? unknown('dark') : known(value);
    return { active: when('active', active), downgrade: when('downgrade', downgrade) };
  }

  private nodeView(n: ModelNode): NodeView {
    const answers = n.running && !n.silent;
    const when = <T>(value: T): Observed<T> => (answers ? known(value) : unknown(`${n.id} does not answer`));
    return {
      id: n.id,
      group: n.group,
      address: n.id,
      reachable: n.silent ? unknown('no answer') : known(n.running),
      role: when(n.role),
      version: when(n.version),
      serving: when(true),
      position: when({ offset: 100 - n.lag, text: String(100 - n.lag) }),
      lag: when(n.lag),
      inSync: when(n.inSync && !isDetached(this, n)),
      upstream: when(n.role === 'primary' ? undefined : n.upstream),
      epoch: when(this.epochIn(n.group)),
      ...(this.leading && { leads: when(this.leading.leads.get(n.id) ?? 0) }),
      identity: when(n.identity),
      inFlight: when({ count: n.oldestTransactionMs > 0 ? 1 : 0, oldestMs: n.oldestTransactionMs }),
      startedAt: when('2026-01-01T00:00:00.000Z'),
      ...(n.aside && n.role === 'replica' && { aside: n.aside }),
      stop: this.stopSafety[n.id] ?? { verdict: 'pass', evidence: 'the others suffice' },
      ...(n.level === undefined
        ? {}
        : { featureLevel: this.levels?.dark.has(n.id) === true ? unknown('dark') : when(n.level) }),
      ...(this.command && {
        understands: this.command.mute.has(n.id) ? unknown('mute') : when(understoodBy(n.version)),
        levelSince: when({ offset: n.levelSince ?? 0, text: String(n.levelSince ?? 0) }),
      }),
    };
  }
}

/** The ports over a model. */
export function modelDependencies(model: Model, ledger: Partial<WriteLedger> = {}): ActivityDependencies {
  return {
    system: () => modelSystem(model),
    host: modelHost(model),
    router: () => modelRouter(model),
    probe: modelProbe(model, ledger),
    secrets: { resolve: (ref) => Promise.resolve(ref), redact: (text) => text },
    temporal: 'the model',
    backupFile: (runId, name) => Promise.resolve(`/backups/${runId}/${name}`),
    writeArtifacts: (state) => {
      model.reports.push(structuredClone(state));
      return Promise.resolve({ directory: '/artifacts' });
    },
  };
}

function modelRouter(model: Model): Router {
  return {
    drain: async (_cluster, node) => {
      if (!model.unrouted && model.node(node.id).routed)
        await model.effect(`drain ${node.id}`, () => (model.node(node.id).routed = false));
    },
    restore: (_cluster, node) =>
      model.effect(`restore ${node.id}`, () => (model.node(node.id).routed = true)),
    state: (_cluster, node) =>
      Promise.resolve(model.unrouted ? 'not-managed' : model.node(node.id).routed ? 'routed' : 'drained'),
    ...(model.clients && holding(model, model.clients)),
  };
}

/** A router that lets clients wait. */
export const holding = (
  model: Pick<Model, 'effect'>,
  clients: NonNullable<Model['clients']>,
): Pick<Router, 'hold' | 'release'> => ({
  hold: (_cluster, { id }) => model.effect(`hold at ${id}`, () => (clients.wait = true)),
  release: async (_cluster, { id }) => {
    if (!clients.wait && clients.at === id) return;
    if (clients.only !== undefined && clients.only !== id)
      throw new RollgateError('ROUTER_REFUSED', `the entry app cannot be sent to ${id}`, 'Correct it.');
    await model.effect(`release to ${id}`, () => Object.assign(clients, { at: id, wait: false }));
  },
});

function modelProbe(model: Model, ledger: Partial<WriteLedger>): ProbeRunner {
  const at = '2026-01-01T00:00:00.000Z';
  return {
    start: async () => {
      await model.effect('probe', () => (model.probing = true));
      return { host: 'the model', directory: '/artifacts' };
    },
    stop: () => {
      model.probing = false;
      return Promise.resolve();
    },
    stalled: () => Promise.resolve(model.probing ? model.unwritable : undefined),
    tryWrites: () => Promise.resolve(model.unwritable),
    ledger: () =>
      Promise.resolve({
        acknowledged: 10,
        lost: model.lost,
        unknown: 0,
        resurrected: 0,
        lostKeys: [],
        writeGaps: [],
        readGaps: [],
        reads: 0,
        writers: 1,
        startedAt: at,
        endedAt: at,
        buckets: [],
        ...(model.linearizability ? { linearizability: model.linearizability } : {}),
        ...ledger,
      }),
  };
}
