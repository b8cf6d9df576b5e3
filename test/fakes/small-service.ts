import {
  type ClusterSpec,
  type ClusterView,
  type DataSystem,
  type Holder,
  known,
  type NodeId,
  type NodeView,
  type Observed,
  otherServerAt,
  type ProbeKey,
  RollgateError,
  unknown,
} from '../../core/index.js';
import { ClusterSpec as ClusterSchema } from '../../core/spec.js';
import { modelHost } from './model-host.js';
import { Model } from './model.js';
import { overrideHost } from '../support/hosts/overrides.js';

interface ServiceNode {
  readonly id: NodeId;
  pid: number;
  state: 'running' | 'frozen' | 'dead';
  /** The writes that the node has received. */
  log: readonly string[];
  /** The number of observations until the node has caught up. */
  behindFor: number;
}

/** Defects to inject into the service or its adapter. */
export interface Flaws {
  /** Overrides the reported state of a node. */
  readonly says?: (node: NodeView, service: SmallService) => Partial<NodeView>;
  readonly otherProcess?: NodeId;
  readonly looksTake?: (service: SmallService) => number;
  /** Selects the writes that are acknowledged but dropped, by node ID or by `client N`. */
  readonly forgets?: (by: string) => boolean;
  /** Returns whether the primary acknowledges writes without replicating them. */
  readonly keepsToItself?: (service: SmallService) => boolean;
  readonly epochStays?: boolean;
  readonly holdsNoElections?: boolean;
  readonly doesNotStart?: NodeId;
}

/**
 * An in-memory service of three nodes, with its adapter and hosts. The service supports leadership transfer,
 * and elects the first running node when the primary is killed.
 */
export class SmallService {
  readonly nodes = ['a', 'b', 'c'].map((id, i): ServiceNode => ({
    id,
    pid: i + 1,
    state: 'running',
    log: [],
    behindFor: 0,
  }));
  primary: NodeId = 'a';
  epoch = 1;
  level = { active: '1', since: 0 };
  readonly holders = new Map<NodeId, Holder>();
  readonly cluster: ClusterSpec = ClusterSchema.parse({
    name: 'small',
    system: 'small',
    nodes: this.nodes.map(({ id }, i) => ({ id, address: `127.0.0.1:${i + 1}`, host: { kind: 'model' } })),
  });

  constructor(readonly flaws: Flaws = {}) {}

  node(id: NodeId): ServiceNode {
    const found = this.nodes.find((n) => n.id === id);
    if (!found) throw new RangeError(`no node ${id}`);
    return found;
  }

  private elect(to?: NodeId): void {
    const next = to ?? this.nodes.find((n) => n.state === 'running')?.id;
    if (next === undefined || next === this.primary) return;
    this.primary = next;
    if (this.flaws.epochStays !== true) this.epoch++;
  }

  private write(text: string, by: string): void {
    if (this.flaws.forgets?.(by) === true) return;
    const alone = this.flaws.keepsToItself?.(this) === true;
    for (const n of this.nodes) {
      if (n.state === 'running' && n.behindFor === 0 && (!alone || n.id === this.primary))
        n.log = [...n.log, text];
    }
  }

  readonly host = overrideHost(modelHost(new Model()), ({ node: { id } }) => ({
    lifecycle: {
      status: () => {
        const { pid, state } = this.node(id);
        return Promise.resolve(
          state === 'dead' ? { kind: 'stopped', ours: false } : { kind: 'running', pid, startedAt: '' },
        );
      },
      stop: () => {
        this.node(id).state = 'dead';
        if (this.primary === id && this.flaws.holdsNoElections !== true) this.elect();
        return Promise.resolve();
      },
      start: () => {
        if (this.flaws.doesNotStart === id) {
          return Promise.reject(
            new RollgateError('HOST_START_FAILED', `${id} does not start`, 'See its log.'),
          );
        }
        const node = this.node(id);
        if (node.state === 'dead') [node.state, node.pid, node.behindFor] = ['running', node.pid + 10, 1];
        return Promise.resolve();
      },
    },
    lock: {
      holder: () => Promise.resolve(this.holders.get(id)),
      acquire: (holder) => Promise.resolve(void this.holders.set(id, holder)),
      release: () => Promise.resolve(void this.holders.delete(id)),
    },
    exec: {
      run: ({ args }) => {
        const node = this.node(id);
        const [signal, pid] = args.slice(-2);
        if (Number(pid) !== node.pid) return Promise.reject(new Error(`${id} is no process ${pid ?? ''}`));
        if (signal === 'CONT' && node.state === 'frozen') [node.state, node.behindFor] = ['running', 3];
        if (signal === 'STOP') node.state = 'frozen';
        if (signal === 'KILL') {
          node.state = 'dead';
          if (this.primary === id) this.elect();
        }
        return Promise.resolve({ code: 0, stdout: '', stderr: '' });
      },
    },
  }));

  private async view(): Promise<ClusterView> {
    await new Promise((done) => setTimeout(done, this.flaws.looksTake?.(this) ?? 0));
    const end = this.node(this.primary).log;
    const nodes = this.nodes.map((n): NodeView => {
      if (n.state === 'running' && n.behindFor > 0 && --n.behindFor === 0) n.log = end;
      const when = <T>(value: T): Observed<T> => (n.state === 'running' ? known(value) : unknown(n.state));
      const isPrimary = n.id === this.primary;
      const node: NodeView = {
        id: n.id,
        group: 'default',
        address: n.id,
        reachable: when(true),
        serving: when(true),
        role: when(isPrimary ? 'primary' : 'replica'),
        version: when('1.0'),
        epoch: when(this.epoch),
        position: when({ offset: n.log.length, text: '' }),
        lag: when(end.length - n.log.length),
        inSync: when(true),
        upstream: when(isPrimary ? undefined : this.primary),
        identity: when('one'),
        inFlight: when({ count: 0, oldestMs: 0 }),
        startedAt: unknown(''),
        stop: { verdict: 'pass', evidence: '' },
        featureLevel: when(this.level.active),
        understands: when(['1', '2']),
        levelSince: when({ offset: this.level.since, text: `entry ${this.level.since}` }),
      };
      return { ...node, ...this.flaws.says?.(node, this) };
    });
    const { otherProcess } = this.flaws;
    return {
      cluster: 'small',
      system: 'small',
      observedAt: new Date().toISOString(),
      positionUnit: 'entries',
      obstacles: otherProcess === undefined ? [] : [otherServerAt(otherProcess, 'another process answers')],
      groups: [
        {
          id: 'default',
          primaries: [this.primary],
          epoch: known(this.epoch),
          durability: known('quorum'),
          featureLevel: { active: known(this.level.active), downgrade: known(undefined) },
          nodes,
        },
      ],
    };
  }

  readonly system: DataSystem = {
    name: 'small',
    positionUnit: 'entries',
    versionRules: {
      seriesDepth: 1,
      step: 'same-series',
      rows: [],
      beyond: { code: '', reason: '', remedy: '', source: '' },
    },
    observe: () => this.view(),
    launch: () => ({ executable: 'small', args: [], env: {}, stopSignal: 'SIGTERM' }),
    startAsReplica: () => Promise.resolve(),
    settings: { read: () => Promise.resolve(undefined), write: () => Promise.resolve() },
    scratch: {
      create: () => Promise.resolve(),
      drop: () => Promise.resolve(),
      prove: (_cluster, { token, from, on }) => {
        if (!this.nodes.some((n) => n.log.includes(token))) this.write(token, from);
        const shows = (id: NodeId): boolean =>
          this.node(id).state === 'running' && this.node(id).log.includes(token);
        return Promise.resolve({ seenOn: on.filter(shows), ms: 0 });
      },
    },
    switchover: {
      kind: 'transfer',
      transfer: (_cluster, _from, { candidates, group }) => {
        this.elect(candidates[0]);
        const end = this.node(this.primary).log;
        for (const n of this.nodes) n.log = end;
        const at = new Date().toISOString();
        return Promise.resolve({ group, node: this.primary, epoch: this.epoch, at });
      },
    },
    probe: {
      connect: () => ({
        write: (key) => {
          this.write(textOf(key), `client ${key.writer}`);
          return Promise.resolve({ kind: 'acknowledged' });
        },
        read: () => Promise.resolve(undefined),
        close: () => Promise.resolve(),
      }),
      readBack: (_cluster, runId) => this.written(runId),
    },
    versionSwitch: {
      kind: 'by-command',
      raise: (_cluster, to) => this.change(to),
      lower: (_cluster, to) => this.change(to),
    },
  };

  private async *written(runId: string): AsyncIterable<ProbeKey> {
    await Promise.resolve();
    for (const text of this.node(this.primary).log) {
      const [of, writer, seq] = text.split(' ');
      if (of === runId && seq !== undefined) yield { runId, writer: Number(writer), seq: Number(seq) };
    }
  }

  private change(to: string): Promise<void> {
    if (this.level.active !== to) this.level = { active: to, since: this.level.since + 1 };
    return Promise.resolve();
  }
}

const textOf = ({ runId, writer, seq }: ProbeKey): string => `${runId} ${writer} ${seq}`;
