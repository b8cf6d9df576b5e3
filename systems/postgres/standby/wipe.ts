import { type EffectContext, listed, type Pair, RollgateError } from '../../../core/index.js';
import type { StandbyStart } from '../../../core/ports/standby-start.js';
import { program } from '../../../shell/load-script.js';
import type { Machine } from '../clone/machine.js';
import { discardCopy, endBackups, endWork } from '../growth/directory.js';
import { hasBookkeeping } from '../major/bookkeeping.js';
import { readResidue } from '../major/closing-down.js';
import { requireDiscardable } from '../major/cutover/fence-audit.js';
import { readSideState } from '../major/cutover/side-state.js';
import { otherDatabasesWithRows } from '../major/obstacles/databases.js';
import { isUnreachable, primaryIfThere, primaryOf } from '../server/primary.js';
import { isManaged } from '../server/sessions.js';
import { machinesOf, type StandbyDependencies } from './site.js';
import { endStandbySlots } from './slots.js';
import { markOf, notesOf, notesOfAll, onCopy, unmark } from './work.js';

const script = program(import.meta.url, './wipe.sh');

const stopMs = 120_000;

/**
 * Leave these machines without copy and data, and still marked. Idempotent.
 * @throws SYSTEM_REFUSED before anything is stopped, when one has data that this migration has not made
 */
export async function wipe(
  deps: StandbyDependencies,
  pair: Pair,
  machines: readonly Machine[],
): Promise<void> {
  const { destination } = pair;
  const noted = await notesOfAll(machines);
  for (const { machine, data, mark } of noted) {
    if (data !== 'others' && mark === markOf(pair)) continue;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `data directory ${machine.dataDir} on ${machine.id} contains data that this upgrade did not create`,
      'Nothing was removed. Identify the data and move it elsewhere, then retry.',
    );
  }
  // The primary last: a replica would take its place.
  const served = noted
    .filter((n) => n.identity !== undefined)
    .sort((a, b) => Number(a.promoted !== undefined) - Number(b.promoted !== undefined));
  for (const { machine } of served) {
    const { id, host, ctx } = machine;
    await host.lifecycle.stop(
      deps.launch(destination, id),
      { timeoutMs: stopMs, pollMs: 100, wholly: true },
      ctx,
    );
    await (isManaged(destination) ? endBackups(machine) : discardCopy(machine).then(() => endWork(machine)));
  }
  const last = served.at(-1);
  if (last?.identity !== undefined && isManaged(destination))
    await deps.manager.forget(last.machine, last.identity);
  for (const { machine } of noted)
    await onCopy(machine, 'remove the copied data', { script, args: [markOf(pair)] });
}

/** The machines that this migration has marked, and the first error of those that could not be asked. */
async function marked(pair: Pair, machines: readonly Machine[]) {
  const seen = await Promise.allSettled(machines.map((machine) => notesOf(machine)));
  const found = seen.flatMap((one) =>
    one.status === 'fulfilled' && one.value.mark === markOf(pair) ? [one.value] : [],
  );
  return { found, failure: seen.find((one) => one.status === 'rejected') };
}

/**
 * The source comes first, whatever has become of the machines. Data that may have taken writes is removed only after it was seen
 * closed, beside a source that is open: otherwise it may be all there is of them.
 */
export const createDiscard =
  (deps: StandbyDependencies): StandbyStart['discard'] =>
  async (pair, ctx) => {
    const { sessions, migration } = deps;
    const { found, failure } = await marked(pair, machinesOf(deps, pair.destination, ctx));
    let mayGo = found.every((n) => n.whole === undefined) || found.some((n) => n.condemned !== undefined);
    if (!mayGo && (await isClosed(deps, pair))) {
      await migration.unfence(pair, 'forward', ctx);
      await requireNoOnlyCopy(deps, pair, ctx);
      for (const { machine } of found) await notesOf(machine, 'condemned', 'yes');
      mayGo = true;
    }
    if (!((await primaryIfThere(sessions, pair.source)) instanceof RollgateError))
      await endStandbySlots(deps, pair, ctx);
    await migration.discard(pair, ctx).catch(async (error: unknown) => {
      // That a destination does not answer which is about to go is no matter.
      if (!mayGo || !isUnreachable(error) || (await readResidue(sessions, pair.source)).length > 0)
        throw error;
    });
    const machines = found.map((n) => n.machine);
    // Otherwise it answers, and has been accepted.
    if (mayGo) await wipe(deps, pair, machines);
    for (const machine of machines) await unmark(machine);
    if (failure) throw failure.reason;
  };

/** The whole data directory is removed. The other databases of the copy started without rows, and are not replicated. */
async function requireNoOnlyCopy(
  { sessions }: StandbyDependencies,
  pair: Pair,
  ctx: EffectContext,
): Promise<void> {
  const primary = await primaryOf(sessions, pair.destination);
  await requireDiscardable(primary, pair, ctx);
  const databases = await otherDatabasesWithRows(sessions, primary);
  if (databases.length === 0) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${primary.node} has rows that were not replicated to ${pair.source.name}, in these databases: ${listed(databases)}`,
    `The data on the target was not deleted. Save these databases with pg_dump, drop them or their tables on ${primary.node}, then retry.`,
  );
}

async function isClosed({ sessions }: StandbyDependencies, { destination }: Pair): Promise<boolean> {
  const primary = await primaryIfThere(sessions, destination);
  if (primary instanceof RollgateError) return false;
  return primary.on(
    async (client) => (await hasBookkeeping(client)) && !(await readSideState(client, 'destination')).open,
  );
}
