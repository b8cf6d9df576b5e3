import { type Pair, RollgateError } from '../../../core/index.js';
import type { StandbyStart } from '../../../core/ports/standby-start.js';
import { program } from '../../../shell/load-script.js';
import { backupCommand } from '../clone/base-backup.js';
import { connectionFor } from '../clone/login.js';
import type { Machine } from '../clone/machine.js';
import { askPrimary, type Member } from '../clone/members.js';
import { inheritedSettings, settingsText } from '../clone/settings.js';
import { formatConninfo } from '../server/conninfo.js';
import { primaryIfThere } from '../server/primary.js';
import { scalar } from '../server/query.js';
import { settingsOf } from '../server/sessions.js';
import { newDataOf } from './new-data.js';
import { machinesOf, type Site, siteOf, type StandbyDependencies } from './site.js';
import { dropSlots, keepLog, slotFor } from './slots.js';
import { wipe } from './wipe.js';
import { markMachine, notesOf, onCopy } from './work.js';

const copy = program(import.meta.url, './copy.sh');
const follow = program(import.meta.url, './follow.sh');
const check = program(import.meta.url, './check.sh');

/** The machines that get a standby when none is there. */
export const firstChoice = (machines: readonly Machine[]): Machine[] =>
  machines.filter(({ spec }) => spec.promote !== 'never').slice(0, 2);

export const createFollow =
  (deps: StandbyDependencies): StandbyStart['follow'] =>
  async (pair, { maxRate }, ctx) => {
    const { source, destination } = pair;
    const primary = await askPrimary(deps.sessions, source);
    const sites = await Promise.all(
      machinesOf(deps, destination, ctx).map((machine) => siteOf(deps, pair, primary, machine)),
    );
    const claimed = {
      user: settingsOf(destination).user,
      places: primary.tablespaces.map((t) => t.location),
    };
    for (const site of sites) await markMachine(site.machine, pair, { ...site, ...claimed });

    const noted = await Promise.all(sites.map(async (site) => ({ site, ...(await notesOf(site.machine)) })));
    const spent = noted.filter((n) => (n.position ?? n.identity) !== undefined || n.data !== 'none');
    const left = noted.filter((n) => n.copied !== undefined && !spent.includes(n));
    const hasFailed = noted.some((n) => n.attempted !== undefined);
    if (spent.length > 0) await deps.migration.stopStream(pair, 'forward', ctx);
    await wipe(
      deps,
      pair,
      spent.map((n) => n.machine),
    );
    const first = firstChoice(sites.map((s) => s.machine));
    const chosen = hasFailed && left.length > 0 ? left : noted.filter((n) => first.includes(n.machine));
    const idleSlots = noted.filter((n) => !chosen.includes(n)).map((n) => slotFor(destination, n.machine.id));
    await dropSlots(deps, source, idleSlots, ctx);

    // Each goes on by itself: none is given up because the other has failed.
    const ended = await Promise.allSettled(
      chosen.map(({ site }) => makeStandby(deps, pair, primary, site, maxRate)),
    );
    for (const end of ended) if (end.status === 'rejected') throw end.reason;
    for (const { site } of chosen)
      await onCopy(site.machine, `complete the pg_upgrade check for ${site.version}`, {
        script: check,
        ...(await newDataOf(primary, site)),
      });
    return chosen.map(({ site }) => site.machine.id);
  };

async function makeStandby(
  deps: StandbyDependencies,
  pair: Pair,
  primary: Member,
  site: Site,
  maxRate: number | undefined,
): Promise<void> {
  const { machine, login } = site;
  const slot = slotFor(pair.destination, machine.id);
  const { options, env } = backupCommand(login, primary, slot, maxRate);
  const isOfBefore = (await notesOf(machine)).copied !== undefined;
  const life = await lifeOf(deps, pair);
  try {
    await keepLog(deps, pair, primary, machine);
    await onCopy(machine, 'take a base backup', {
      script: copy,
      args: options,
      env,
      isIdentifiedByArgs: true,
    });
    await catchUp(deps, pair, site, 'goes on');
  } catch (error) {
    const { code } = error as Partial<RollgateError>;
    if (code === 'MIGRATION_RESTART') {
      await wipe(deps, pair, [machine]);
      if (isOfBefore) return makeStandby(deps, pair, primary, site, maxRate);
    } else if (code !== 'SYSTEM_REFUSED') throw error;
    // A backup ends when its server does; then it is taken again, of whichever node is the primary by then.
    const isTheSame = life !== undefined && life === (await lifeOf(deps, pair));
    // Otherwise the run waits for a person, and the slot would fill the disk of the source meanwhile.
    await dropSlots(deps, pair.source, [slot], machine.ctx);
    const { message, remedy } = error as RollgateError;
    throw new RollgateError(isTheSame ? 'SYSTEM_REFUSED' : 'SYSTEM_UNREACHABLE', message, remedy, {
      cause: error,
    });
  }
}

/** Which server is the primary, since when; `undefined`: none. After a crash its process is the same, and its checkpointer not. */
async function lifeOf({ sessions }: StandbyDependencies, { source }: Pair): Promise<string | undefined> {
  const primary = await primaryIfThere(sessions, source);
  if (primary instanceof RollgateError) return undefined;
  const since = "SELECT $1 || backend_start FROM pg_stat_activity WHERE backend_type = 'checkpointer'";
  return primary.on((client) => scalar<string>(client, since, [primary.node]));
}

/**
 * Let the standby of a machine replay everything that the source has written by now. It runs with a configuration of ours: nothing
 * of the source's may listen, archive, subscribe or run jobs there.
 * @throws MIGRATION_RESTART when it cannot follow
 */
export async function catchUp(
  deps: StandbyDependencies,
  pair: Pair,
  { machine, login }: Site,
  then: 'goes on' | 'stops',
): Promise<void> {
  const primary = await askPrimary(deps.sessions, pair.source);
  const slot = slotFor(pair.destination, machine.id);
  await keepLog(deps, pair, primary, machine);
  const { options, env } = connectionFor(login, primary);
  const { PGPASSWORD: password = '', ...rest } = env;
  const settings = settingsText({
    ...inheritedSettings(primary.settings, 'max_wal_size'),
    primary_conninfo: formatConninfo(new Map([...options, ['application_name', slot]])),
    primary_slot_name: slot,
    max_logical_replication_workers: '0',
    autovacuum: 'off',
    wal_retrieve_retry_interval: '500ms',
    // In pages: up to 2 GiB of what the source has, whose machine may be the larger one.
    shared_buffers: String(Math.min(2 ** 18, Number(primary.settings['shared_buffers']))),
  });
  // A record that ends here has been flushed, and so is sent.
  const position = await primary.on(async (client) => {
    await client.query(
      "BEGIN; SET LOCAL synchronous_commit = local; SELECT pg_logical_emit_message(true, 'rollgate', '')",
    );
    const before = await scalar<string>(client, 'SELECT pg_current_wal_insert_lsn()::text');
    await client.query('COMMIT');
    return before ?? '';
  });
  await onCopy(machine, `stream WAL from ${primary.node}`, {
    script: follow,
    args: [position, then === 'stops' ? 'stop' : ''],
    env: {
      ...rest,
      SETTINGS: settings.trimEnd(),
      PASSWORD: `*:*:*:*:${password.replaceAll(/[\\:]/g, '\\$&')}`,
    },
  });
}
