import assert from 'node:assert/strict';
import {
  type ErrorCode,
  type Fence,
  fenceFrom,
  type Guard,
  type NodeState,
  RollgateError,
} from '../../../../core/index.js';
import type { ChangeCommand, CommandResult, Observation } from '../../../../core/switchover/state.js';
import type { Random } from '../random.js';

interface ModelNode {
  readonly id: string;
  role: 'primary' | 'replica';
  process: 'running' | 'stopping' | 'stopped' | 'crashed';
  epoch: number;
  /** The number of writes that the node has applied. */
  offset: number;
  upstream?: string;
  guard?: Guard;
  /** A promotion was requested and can take effect until the node is stopped. */
  promotionPending?: boolean;
  fault?: { readonly kind: 'unreachable' | 'silent' | 'lagging'; readonly until: number };
}

const at = '2026-01-01T00:00:00.000Z';
const positionOf = ({ offset }: ModelNode) => ({ offset, text: String(offset) });
const isWritable = (n: ModelNode) => n.role === 'primary' && ['running', 'stopping'].includes(n.process);
const failure = (code: ErrorCode): CommandResult => ({
  kind: 'completed',
  error: new RollgateError(code, `injected ${code}`, 'Retry.'),
});

/**
 * A replication group with random faults, whose first primary is `a`. Real adapters reject unsafe commands. This
 * model fails an assertion instead, so the reducer alone must keep the group safe.
 */
export class ClusterModel {
  now = 0;
  readonly nodes: ModelNode[];
  readonly faultsEndAt: number;
  readonly usesHandover: boolean;
  /** The node that clients write to. Absent while they are paused. */
  routedTo: string | undefined = 'a';
  private acknowledged = 0;
  private readonly faultRate: number;
  /** A command that fails for as long as faults last. */
  private brokenCommand: ChangeCommand['kind'] | undefined;
  /** Whether the router accepts only `a` for as long as faults last, which provokes a failback. */
  private readonly rejectsNewPrimary: boolean;

  constructor(private readonly random: Random) {
    this.nodes = ['a', 'b', 'c', 'd'].slice(0, random.pick([2, 3, 3, 4])).map((id) => ({
      id,
      process: 'running',
      epoch: 1,
      offset: 0,
      ...(id === 'a' ? { role: 'primary' } : { role: 'replica', upstream: 'a' }),
    }));
    this.faultsEndAt = random.pick([1000, 8000, 25_000]);
    this.faultRate = random.pick([0.05, 0.2, 0.5]);
    this.rejectsNewPrimary = random.chance(0.4);
    this.usesHandover = random.chance(0.1);
    this.brokenCommand = random.chance(0.4)
      ? random.pick(['promote', 'resume', 'release', 'revive'])
      : undefined;
  }

  get writable(): string[] {
    return this.nodes.filter(isWritable).map((n) => n.id);
  }

  injectsFault(weight = 1): boolean {
    return this.now < this.faultsEndAt && this.random.chance(this.faultRate * weight);
  }

  /** Lets the cluster write, replicate and fail, and then reports its nodes. */
  observe(): Observation['nodes'] {
    for (const node of this.nodes) {
      if (node.fault && this.now >= node.fault.until) node.fault = undefined;
      if (this.injectsFault(0.2)) {
        const until = Math.min(this.faultsEndAt, this.now + this.random.pick([100, 1000, 8000]));
        node.fault = { kind: this.random.pick(['unreachable', 'silent', 'lagging']), until };
      }
      if (node.promotionPending && this.random.chance(0.2)) this.promote(node);
      // A watchdog restarts a fenced primary that no other node is replacing.
      const isReplaced = this.nodes.some((n) => n.promotionPending === true || n.epoch > node.epoch);
      if (node.role === 'primary' && !isReplaced && this.injectsFault(0.1)) this.makeWritable(node);
      if (isWritable(node)) this.acknowledged = ++node.offset;
      if (isWritable(node) && this.injectsFault(0.05)) node.process = 'crashed';
      if (node.upstream !== undefined && node.process === 'running' && node.fault?.kind !== 'lagging')
        node.offset = Math.max(node.offset, this.node(node.upstream).offset);
    }
    return this.nodes.map(stateOf);
  }

  /** Executes a command. A fault can prevent it, interrupt it, or lose its reply. */
  execute(command: ChangeCommand): CommandResult {
    if (command.kind === 'promote' && command.fence)
      assert.deepEqual(command.fence.position, command.old.position, 'promoted with a stale fence');
    if (
      command.kind === 'release' &&
      command.node !== 'a' &&
      this.rejectsNewPrimary &&
      this.now < this.faultsEndAt
    ) {
      this.brokenCommand = this.random.pick(['fence', 'promote', 'rejoin', undefined]);
      return failure('ROUTER_REFUSED');
    }
    const isBroken = command.kind === this.brokenCommand && this.now < this.faultsEndAt;
    if (!isBroken && !this.injectsFault()) return { kind: 'completed', fence: this.apply(command) };
    if (command.kind === 'release') return failure('ROUTER_REFUSED');
    if (command.kind === 'fence' && this.random.chance(0.2)) return failure('CLIENTS_NOT_HELD');
    if (this.random.chance(0.5)) this.interrupt(command);
    else if (!isBroken && this.random.chance(0.6)) this.apply(command);
    return failure(this.random.pick(['HOST_UNKNOWN', 'HOST_STOP_TIMED_OUT', 'SYSTEM_REFUSED']));
  }

  private interrupt(command: ChangeCommand): void {
    if (command.kind === 'fence') {
      this.apply(command);
      this.node(command.node).process = this.random.pick(['running', 'stopping']);
    } else if (command.kind === 'promote') {
      const node = this.requestPromotion(command);
      if (this.random.chance(0.5)) node.promotionPending = true;
      else this.update(node, { process: 'crashed', epoch: this.nextEpoch(), promotionPending: false });
    }
  }

  private apply(command: ChangeCommand): Fence | undefined {
    if (command.kind === 'prepare' || command.kind === 'clean-up') return undefined;
    const node = this.node(command.node);
    switch (command.kind) {
      case 'fence':
        assert(isWritable(node), 'fenced a node that is not the primary');
        this.routedTo = undefined;
        // One more write commits after the last observation.
        this.acknowledged = ++node.offset;
        this.update(node, {
          process: 'stopped',
          guard: { runId: 'run', was: 'primary', heir: command.heir, at },
        });
        return fenceFrom({
          group: 'default',
          stopped: true,
          clean: true,
          guard: 'model',
          node: node.id,
          epoch: node.epoch,
          position: positionOf(node),
          at,
        });
      case 'promote':
        this.promote(this.requestPromotion(command));
        break;
      case 'handover':
        this.routedTo = undefined;
        this.update(this.node(command.from), { role: 'replica', upstream: node.id });
        node.offset = this.acknowledged;
        this.promote(node);
        break;
      case 'resume':
      case 'recover':
        assert(node.role === 'primary', 'restored a replica as the primary');
        this.makeWritable(node);
        break;
      case 'abandon':
        node.process = 'crashed';
        break;
      case 'revive':
        node.process = 'running';
        break;
      case 'restrain':
        this.update(node, {
          process: 'stopped',
          promotionPending: false,
          guard: { runId: 'run', was: 'replica', at },
        });
        break;
      case 'rejoin': {
        const { id: upstream, epoch } = this.node(command.upstream);
        this.update(node, { role: 'replica', process: 'running', upstream, epoch, guard: undefined });
        break;
      }
      case 'release':
        assert(isWritable(node), 'routed clients to a node that is not writable');
        this.routedTo = node.id;
    }
    return undefined;
  }

  private requestPromotion(command: Extract<ChangeCommand, { kind: 'promote' }>): ModelNode {
    const previous = this.node(command.old.node);
    assert(previous.process === 'stopped' && previous.guard?.was === 'primary', 'promoted without a fence');
    previous.guard = { ...previous.guard, heir: command.node };
    const candidate = this.node(command.node);
    this.assertMayWrite(candidate);
    return candidate;
  }

  private promote(node: ModelNode): void {
    this.update(node, { epoch: this.nextEpoch(), upstream: undefined, promotionPending: false });
    this.makeWritable(node);
  }

  private makeWritable(node: ModelNode): void {
    this.assertMayWrite(node);
    this.update(node, { role: 'primary', process: 'running', guard: undefined });
  }

  private assertMayWrite(node: ModelNode): void {
    assert(
      !this.nodes.some((n) => n !== node && (isWritable(n) || n.promotionPending)),
      'two writable nodes',
    );
    assert(node.offset === this.acknowledged, 'lost acknowledged writes');
  }

  private nextEpoch(): number {
    return Math.max(...this.nodes.map((n) => n.epoch)) + 1;
  }

  private update(node: ModelNode, changes: Partial<ModelNode>): void {
    Object.assign(node, changes);
  }

  private node(id: string): ModelNode {
    return this.nodes.find((n) => n.id === id) ?? assert.fail(`unknown node ${id}`);
  }
}

function stateOf(n: ModelNode): NodeState {
  const { id: node, role, epoch, guard, fault } = n;
  if (fault?.kind === 'unreachable') return { node, kind: 'unknown', reason: 'unreachable' };
  const common = { node, guard, latest: epoch };
  if (n.process === 'stopping') return { ...common, kind: 'closing' };
  if (n.process === 'running') {
    if (role === 'primary') return { ...common, kind: 'primary', epoch };
    return {
      ...common,
      kind: 'replica',
      ...(fault?.kind !== 'silent' && { position: positionOf(n), upstream: n.upstream }),
    };
  }
  const ours = guard !== undefined;
  return n.process === 'stopped' && role === 'primary'
    ? { ...common, kind: 'closed', epoch, position: positionOf(n), ours }
    : { ...common, kind: 'down', was: role, startsAs: guard ? 'replica' : role, epoch, ours };
}
