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
} from '../../core/kinds/storage-migration/migration.js';
import { cutoverValidation } from '../../core/kinds/storage-migration/phases.js';
import type { SideSwitch } from '../../core/kinds/storage-migration/state.js';
import type { NotAfter, SentClients } from '../../core/run/activities.js';
import { valueOf } from '../../core/view.js';
import { act, actLong, actPatiently } from '../engine/activities.js';
import { failStep, failureOf, now } from '../engine/failure.js';
import { passGates } from '../engine/gates.js';
import { addEvent } from '../engine/record.js';
import { checkInterrupt, shielded } from '../engine/run.js';
import { borrow, borrowSettings, giveBackSettings, settle, withdraw } from '../engine/saga.js';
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
    const request = await act('synchronousRequest', 'ask how the reverse replication is made synchronous', {
      ...target,
      direction: back,
    });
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
  const { state, pair } = partsOf(run);
  const record: SideSwitch = {
    ...{ direction, validation: validation.id },
    ...{ startedAt: now(), result: 'in-progress' },
  };
  state.switches.push(record);
  try {
    await shielded(run, () => closeAndOpen(run, direction, validation, record, limit));
  } catch (error) {
    record.result = 'undone';
    if (failureOf(error).code === 'WINDOW_CLOSED') state.switches.pop();
    throw error;
  }
  addEvent(run, 'migration', `${pair[state.authority].name} takes the writes`);
}

/** The comparison that allows the move; back, that of the cutover: A has had nothing but B's writes since. */
function validationFor(run: MigrationRun, direction: Direction): PassedValidation {
  const { state } = partsOf(run);
  const forward = state.switches.findLastIndex((s) => s.direction === 'forward' && s.result === 'done');
  const before = direction === 'forward' ? state.switches : state.switches.slice(0, Math.max(0, forward));
  const found = cutoverValidation({ ...state, switches: before });
  const passed = found && passedFrom(found);
  if (!passed)
    failStep('STUCK', 'no comparison has passed since the writes moved', 'Roll back, and begin anew.');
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
  await actLong('startStream', `start the stream ${direction}`, { ...target, direction, synchronous });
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
  const opens = `open ${pair[receiverOf(direction)].name}`;
  try {
    const opening = await actPatiently('openSide', opens, { ...target, direction, fence, validation });
    record.openedAt = opening.at;
    record.writeGapMs = opening.writeGapMs;
    tellOfClients(run, opening);
  } catch (error) {
    // The reply may be lost although the receiver is open: the sender must never be opened beside it.
    const sides = await actPatiently('observeSides', 'see which side is open', target);
    if (valueOf(sides[receiverOf(direction)]) !== true) throw error;
    record.openedAt = now();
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
  try {
    // The fence is tried again and again: no client waits while a side cannot be reached.
    state.fence = await actPatiently('fenceSide', `close ${closes}`, {
      ...target,
      ...limit,
      ...{ direction, maxWritePauseMs: spec.cutover.maxWritePause, timeoutMs: spec.timeouts.switchover },
    });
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
  const { destination } = await actPatiently('observeSides', 'see which side is open', target);
  if (destination.kind === 'unknown') {
    failStep(
      'SYSTEM_UNREACHABLE',
      `${pair.destination.name} may take the writes, and cannot be asked: ${destination.reason}`,
      'Bring it back, then retry.',
    );
  }
  if (destination.value) {
    await switchSides(run, 'forward', validationFor(run, 'forward'));
    return 'done';
  }
  const what = `open ${pair.source.name} again`;
  tellOfClients(run, await actPatiently('unfenceSide', what, { ...target, direction: 'forward' }));
  settle(run, fenceId('forward'));
  run.state.leftUndone = run.state.leftUndone.filter((l) => l.what !== fenceId('forward'));
  await endStream(run, 'back');
  return 'undone';
}

export function tellOfClients(
  run: MigrationRun,
  { node, clients }: Pick<Opening, 'node'> & SentClients,
): void {
  if (!clients) return;
  if (clients.error === undefined) addEvent(run, 'migration', `the routers send their clients to ${node}`);
  else addEvent(run, 'failure', `the routers do not send their clients to ${node}: ${clients.error}`);
}

/**
 * End the stream that brought the writes to where they are now: it has carried its last one. Called again,
 * this does nothing.
 */
export async function endStream(run: MigrationRun, direction: Direction): Promise<void> {
  const { target } = partsOf(run);
  if (!run.state.borrowed.some((b) => b.id === streamId(direction))) return;
  // The setting by which commits wait for a stream goes before that stream, and never while it is needed.
  if (direction === 'back') await giveBackSettings(run);
  await actLong('stopStream', `end the stream ${direction}`, { ...target, direction });
  settle(run, streamId(direction));
}

/**
 * An attempt to move the writes could not be undone: the sender is still closed, and clients wait until the
 * next attempt goes on with it.
 */
export const isHalfMoved = (run: MigrationRun, direction: Direction): boolean =>
  run.state.borrowed.some((b) => b.id === fenceId(direction));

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
    what: `the replicas of ${cluster.name} follow`,
    timeoutMs: spec.timeouts.gate,
    on: { cluster, pair },
    gates: replicaGates(spec),
    remedy: 'Bring every node up, then retry.',
  });
}
