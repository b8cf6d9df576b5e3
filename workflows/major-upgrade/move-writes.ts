import { replicaGates } from '../../core/gates/of-step.js';
import {
  type Direction,
  type Opening,
  opposite,
  passedFrom,
  type PassedValidation,
  receiverOf,
  senderOf,
  type SideFence,
} from '../../core/kinds/major-upgrade/migration.js';
import { cutoverValidation } from '../../core/kinds/major-upgrade/phases.js';
import type { SideSwitch } from '../../core/kinds/major-upgrade/state.js';
import type { Activities, NotAfter, SentClients } from '../../core/run/activities.js';
import { replicationName } from '../../core/format.js';
import { valueOf } from '../../core/view.js';
import { act, actLong, actPatiently } from '../engine/activities.js';
import { failStep, failureOf, now } from '../engine/failure.js';
import { passGates } from '../engine/gates.js';
import { addEvent } from '../engine/record.js';
import { checkInterrupt, shielded } from '../engine/run.js';
import { borrow, borrowSettings, giveBackSettings, isInLedger, settle, withdraw } from '../engine/saga.js';
import { begin } from '../engine/windows.js';
import { awaitStream, releaseCut } from './compare.js';
import {
  bookkeeping,
  cutOf,
  fenceId,
  fenceOf,
  migrationId,
  type MigrationRun,
  partsOf,
  stopStream,
  streamId,
  streamOf,
} from './migration-run.js';

/**
 * Move the writes to the other side: the reverse replication first, then the fence, then the opening (R-MIG 1, 2). Fails without
 * a trace while the sending side can be opened again. Nothing of the run may be awaited between its end and the
 * next phase.
 */
export async function moveWrites(run: MigrationRun, direction: Direction): Promise<void> {
  const { spec, state, target } = partsOf(run);
  const validation = validationFor(run, direction);
  const back = opposite(direction);
  const synchronous = direction === 'forward' && spec.observe.synchronousReverse;
  // The stream must flow: a sender that failed over has lost its slot. If it is closed, clients wait: go on.
  if (!isHalfMoved(run, direction)) await awaitStream(run, direction);
  await startReverseReplication(run, back, synchronous);
  await requireReplicas(run, direction);
  if (synchronous) {
    const request = await act(
      'synchronousRequest',
      'Determine the setting for synchronous reverse replication',
      {
        ...target,
        direction: back,
      },
    );
    await borrowSettings(run, [request]);
    delete state.asynchronousSince;
  }
  // A request that came until now takes effect here; a later one is told when it will.
  checkInterrupt(run);
  await begin(run, undefined, (limit) => switchSides(run, direction, validation, limit));
}

async function switchSides(
  run: MigrationRun,
  direction: Direction,
  validation: PassedValidation,
  limit: NotAfter = {},
): Promise<void> {
  const { state } = partsOf(run);
  const record: SideSwitch = {
    direction,
    validation: validation.id,
    startedAt: now(),
    result: 'in-progress',
  };
  state.switches.push(record);
  try {
    await shielded(run, () => closeAndOpen(run, direction, validation, record, limit));
  } catch (error) {
    record.result = 'undone';
    if (failureOf(error).code === 'WINDOW_CLOSED') state.switches.pop();
    throw error;
  }
}

/** The comparison that allows the move; back, that of the cutover: A has had nothing but B's writes since. */
function validationFor(run: MigrationRun, direction: Direction): PassedValidation {
  const { state } = partsOf(run);
  const forward = state.switches.findLastIndex((s) => s.direction === 'forward' && s.result === 'done');
  const before = direction === 'forward' ? state.switches : state.switches.slice(0, Math.max(0, forward));
  const found = cutoverValidation({ ...state, switches: before });
  const passed = found && passedFrom(found);
  if (!passed)
    failStep(
      'STUCK',
      'cannot move writes to the other cluster without a successful validation',
      'Roll back and start the upgrade again.',
    );
  return passed;
}

/** The changes of the side that will take the writes flow to the one that takes them now. */
async function startReverseReplication(
  run: MigrationRun,
  direction: Direction,
  synchronous: boolean,
): Promise<void> {
  const { target } = partsOf(run);
  borrow(run, streamOf(direction), { kind: 'stop-stream', direction });
  await actLong('startStream', `Start ${replicationName(direction)}`, { ...target, direction, synchronous });
  addEvent(run, 'migration', `Started ${replicationName(direction)}`);
  await awaitStream(run, direction);
}

/** Clients wait from here to the end. */
async function closeAndOpen(
  run: MigrationRun,
  direction: Direction,
  validation: PassedValidation,
  record: SideSwitch,
  limit: NotAfter,
): Promise<void> {
  const { state, pair, target } = partsOf(run);
  const fence = await closeSender(run, direction, limit);
  record.position = fence.position;
  const receiver = pair[receiverOf(direction)].name;
  const opens = `Enable writes on ${receiver}`;
  try {
    const opening = await actPatiently('openSide', opens, { ...target, direction, fence, validation });
    record.openedAt = opening.at;
    record.writeGapMs = opening.writeGapMs;
    const text = `${receiver} is accepting writes (paused for ${Math.round(opening.writeGapMs)} ms)`;
    addEvent(run, 'migration', text, undefined, opening.at);
    tellOfClients(run, opening);
  } catch (error) {
    // The reply may be lost although the receiver is open: the sender must never be opened beside it.
    const sides = await observeSides(run);
    if (valueOf(sides[receiverOf(direction)]) !== true) throw error;
    record.openedAt = now();
    addEvent(run, 'migration', `${receiver} is accepting writes`);
  }
  record.result = 'done';
  state.fence = undefined;
  run.state.leftUndone = run.state.leftUndone.filter((l) => l.what !== fenceId(direction));
  state.authority = receiverOf(direction);
  state.fenceCut = fence.cut;
  const { name } = fence.cut;
  borrow(run, cutOf(name), { kind: 'release-cut', name });
  // The sender stays closed until the writes come back; the receiver, if it was closed, is open now.
  withdraw(run, fenceId(direction));
  settle(run, fenceId(opposite(direction)));
  // The migration cannot be discarded while the destination has writes of its own.
  if (direction === 'forward') withdraw(run, migrationId);
  else borrow(run, bookkeeping(), { kind: 'discard-migration' });
}

async function closeSender(run: MigrationRun, direction: Direction, limit: NotAfter): Promise<SideFence> {
  const { spec, state, pair, target } = partsOf(run);
  const closes = pair[senderOf(direction)].name;
  borrow(run, fenceOf(direction, closes), { kind: 'unfence-side', direction });
  addEvent(run, 'migration', `Preparing to fence ${closes}`);
  try {
    // The fence is tried again and again: no client waits while a side cannot be reached.
    state.fence = await actPatiently('fenceSide', `Fence ${closes}`, {
      ...target,
      ...limit,
      direction,
      maxWritePauseMs: spec.cutover.maxWritePause,
      timeoutMs: spec.timeouts.switchover,
    });
    const { from, at, position } = state.fence;
    addEvent(run, 'migration', `Paused writes on ${closes}`, undefined, from);
    addEvent(run, 'migration', `Fenced ${closes} at LSN ${position.text}`, undefined, at);
  } catch (error) {
    // The other side was opened, and nobody has learned of it: to open it again by the same fence tells.
    if (failureOf(error).code !== 'PRIMARY_MOVED' || state.fence?.side !== senderOf(direction)) throw error;
  }
  return state.fence;
}

/**
 * Settle a cutover that was neither finished nor undone, before it is rolled back. If the destination is open
 * after all, the writes are there, and the way back is a cut-back; if not, the source is opened again.
 */
export async function settleCutover(run: MigrationRun): Promise<'done' | 'undone'> {
  const { pair, target } = partsOf(run);
  const { destination } = await observeSides(run);
  if (destination.kind === 'unknown') {
    failStep(
      'SYSTEM_UNREACHABLE',
      `could not determine whether ${pair.destination.name} is accepting writes: ${destination.reason}`,
      `Bring ${pair.destination.name} back online, then retry.`,
    );
  }
  if (destination.value) {
    await switchSides(run, 'forward', validationFor(run, 'forward'));
    return 'done';
  }
  const what = `Unfence ${pair.source.name}`;
  tellOfClients(run, await actPatiently('unfenceSide', what, { ...target, direction: 'forward' }));
  settle(run, fenceId('forward'));
  run.state.leftUndone = run.state.leftUndone.filter((l) => l.what !== fenceId('forward'));
  await endStream(run, 'back');
  return 'undone';
}

const observeSides = (run: MigrationRun): ReturnType<Activities['observeSides']> =>
  actPatiently('observeSides', 'Check which cluster is accepting writes', partsOf(run).target);

export function tellOfClients(
  run: MigrationRun,
  { node, clients }: Pick<Opening, 'node'> & SentClients,
): void {
  if (!clients) return;
  if (clients.error === undefined) addEvent(run, 'migration', `Routed client connections to ${node}`);
  else addEvent(run, 'failure', `Could not route client connections to ${node}: ${clients.error}`);
}

/**
 * End the stream that brought the writes to where they are now: it has carried its last one. Called again,
 * this does nothing.
 */
export async function endStream(run: MigrationRun, direction: Direction): Promise<void> {
  if (!isInLedger(run, streamId(direction))) return;
  // The setting by which commits wait for a stream goes before that stream, and never while it is needed.
  if (direction === 'back') await giveBackSettings(run);
  await stopStream(run, direction);
  settle(run, streamId(direction));
}

/**
 * An attempt to move the writes could not be undone: the sender is still closed, and clients wait until the
 * next attempt goes on with it.
 */
export const isHalfMoved = (run: MigrationRun, direction: Direction): boolean =>
  isInLedger(run, fenceId(direction));

/** The snapshots at the fence keep both servers from tidying up. */
export async function releaseFenceCut(run: MigrationRun): Promise<void> {
  const { state } = partsOf(run);
  if (!state.fenceCut) return;
  await releaseCut(run, state.fenceCut.name);
  state.fenceCut = undefined;
}

/** Every node of the side that takes the writes after a move in this direction serves and follows. */
export async function requireReplicas(run: MigrationRun, direction: Direction): Promise<void> {
  const { spec, pair } = partsOf(run);
  const cluster = pair[receiverOf(direction)];
  await passGates(run, {
    what: `the replicas of ${cluster.name} are streaming`,
    on: { cluster, pair },
    gates: replicaGates(spec),
    remedy: `Make sure that every node of ${cluster.name} is running and that its replicas are streaming, then retry.`,
  });
}
