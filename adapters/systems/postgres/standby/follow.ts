import { type Pair, RollgateError } from '../../../../core/index.js';
import type { StandbyStart } from '../../../../core/ports/standby-start.js';
import { loadScript } from '../../../shell/load-script.js';
import { backupCommand } from '../clone/base-backup.js';
import { connectionFor } from '../clone/login.js';
import type { HostContext } from '../clone/host-context.js';
import { queryPrimary, type Member } from '../clone/members.js';
import { inheritedSettings, settingsText } from '../clone/settings.js';
import { formatConninfo } from '../server/conninfo.js';
import { primaryOrError } from '../server/primary.js';
import { scalar } from '../server/query.js';
import { settingsOf } from '../server/sessions.js';
import { newClusterInput } from './new-data.js';
import {
  hostContextsFor,
  type TargetNode,
  requireTargetNode,
  type StandbyDependencies,
} from './target-node.js';
import { dropSlots, reserveStandbySlot, slotFor } from './slots.js';
import { wipe } from './wipe.js';
import { reserveHost, readHostState, runStandbyJob } from './work.js';
import { withBackupProgress } from '../clone/backup-progress.js';
import { awaitAll } from '../../../util/await-all.js';

/*
 * Reserves the target hosts, removes clones that an earlier attempt has used up, clones the source primary,
 * lets the clones catch up, and runs `pg_upgrade --check`. After a failed attempt, a remaining spare clone is
 * used instead of a new base backup.
 */

const copyScript = loadScript(import.meta.url, './copy.sh');
const followScript = loadScript(import.meta.url, './follow.sh');
const checkScript = loadScript(import.meta.url, './check.sh');

/** Selects two hosts for the standbys: the future primary, and a spare in case its upgrade fails. */
export const chooseStandbyHosts = (hosts: readonly HostContext[]): HostContext[] =>
  hosts.filter(({ spec }) => spec.promote !== 'never').slice(0, 2);

export const createFollow =
  (deps: StandbyDependencies): StandbyStart['follow'] =>
  async (pair, { maxRate }, ctx) => {
    const { source, destination } = pair;
    const primary = await queryPrimary(deps.sessions, source);
    const targets = await Promise.all(
      hostContextsFor(deps, destination, ctx).map((hostCtx) =>
        requireTargetNode(deps, pair, primary, hostCtx),
      ),
    );
    const claim = {
      user: settingsOf(destination).user,
      directories: primary.tablespaces.map((t) => t.location),
    };
    for (const target of targets) await reserveHost(target.hostCtx, pair, { ...target, ...claim });

    const states = await Promise.all(
      targets.map(async (target) => ({ target, ...(await readHostState(target.hostCtx)) })),
    );
    // A clone can no longer stream from the source once its promotion has started.
    const usedUp = states.filter(
      (n) => (n.promotionLsn ?? n.systemId) !== undefined || n.dataOrigin !== 'none',
    );
    const spares = states.filter((n) => n.hasCompleteClone && !usedUp.includes(n));
    // Returning to this step after a promotion means that the attempt failed.
    const hasFailed = states.some((n) => n.wasPromotionAttempted);
    // Forward replication belongs to the failed attempt, so remove it too.
    if (usedUp.length > 0) await deps.migration.stopStream(pair, 'forward', ctx);
    const usedUpHosts = usedUp.map((n) => n.hostCtx);
    await wipe(deps, pair, usedUpHosts);
    const preferred = chooseStandbyHosts(targets.map((s) => s.hostCtx));
    const chosen =
      hasFailed && spares.length > 0 ? spares : states.filter((n) => preferred.includes(n.hostCtx));
    const idleSlots = states
      .filter((n) => !chosen.includes(n))
      .map((n) => slotFor(destination, n.hostCtx.id));
    await dropSlots(deps, source, idleSlots, ctx);

    const chosenIds = chosen.map(({ target }) => target.hostCtx.id);
    // Let each standby finish even if the other one fails.
    await withBackupProgress(ctx, [primary], chosenIds, () =>
      awaitAll(chosen.map(({ target }) => makeStandby(deps, pair, primary, target, maxRate))),
    );
    for (const { target } of chosen)
      await runStandbyJob(target.hostCtx, `complete the pg_upgrade check for ${target.version}`, {
        script: checkScript,
        ...(await newClusterInput(primary, target)),
      });
    return chosenIds;
  };

/**
 * Clones the primary to one host, unless a complete clone exists, and lets the clone catch up.
 * MIGRATION_RESTART from a step means that the clone is unusable.
 * @throws SYSTEM_REFUSED if an operator must intervene, or SYSTEM_UNREACHABLE, which is retried
 * automatically.
 */
async function makeStandby(
  deps: StandbyDependencies,
  pair: Pair,
  primary: Member,
  target: TargetNode,
  maxRate: number | undefined,
): Promise<void> {
  const { hostCtx, login } = target;
  const slot = slotFor(pair.destination, hostCtx.id);
  const { options, env } = backupCommand(login, primary, slot, maxRate);
  const wasCopiedEarlier = (await readHostState(hostCtx)).hasCompleteClone;
  const instance = await identifyPrimary(deps, pair);
  try {
    await reserveStandbySlot(deps, pair, primary, hostCtx);
    await runStandbyJob(hostCtx, 'take a base backup', {
      script: copyScript,
      args: options,
      env,
      isIdentifiedByArgs: true,
    });
    await catchUp(deps, pair, target, 'continue');
  } catch (error) {
    const { code } = error as Partial<RollgateError>;
    // After other errors, the backup may still be running, and a retry needs its WAL.
    if (code !== 'MIGRATION_RESTART' && code !== 'SYSTEM_REFUSED') throw error;
    // The run may now wait for an operator, and the slot would fill the source's disk in the meantime. Drop it
    // first, because the remaining cleanup can fail.
    await dropSlots(deps, pair.source, [slot], hostCtx.ctx);
    if (code === 'MIGRATION_RESTART') {
      await wipe(deps, pair, [hostCtx]);
      // An old clone may merely have fallen too far behind, so try once more with a new base backup.
      if (wasCopiedEarlier) return makeStandby(deps, pair, primary, target, maxRate);
    }
    // If the primary restarted or changed, that explains the failure, and an automatic retry uses the current
    // primary.
    const isSameInstance = instance !== undefined && instance === (await identifyPrimary(deps, pair));
    const { message, remedy } = error as RollgateError;
    throw new RollgateError(isSameInstance ? 'SYSTEM_REFUSED' : 'SYSTEM_UNREACHABLE', message, remedy, {
      cause: error,
    });
  }
}

/**
 * Returns a value that changes when the source primary restarts or fails over, or `undefined` if there is no
 * primary. It uses the checkpointer's start time, because the postmaster survives crash recovery.
 */
async function identifyPrimary(
  { sessions }: StandbyDependencies,
  { source }: Pair,
): Promise<string | undefined> {
  const primary = await primaryOrError(sessions, source);
  if (primary instanceof RollgateError) return undefined;
  const statement = "SELECT $1 || backend_start FROM pg_stat_activity WHERE backend_type = 'checkpointer'";
  return primary.withClient((client) => scalar<string>(client, statement, [primary.node]));
}

/**
 * Lets a standby replay all WAL that the source has written so far. The standby gets a minimal configuration,
 * because with the source's it could accept clients, archive WAL, or run subscriptions and jobs.
 * @throws MIGRATION_RESTART if the standby cannot stream from the source.
 */
export async function catchUp(
  deps: StandbyDependencies,
  pair: Pair,
  { hostCtx, login }: TargetNode,
  then: 'continue' | 'stop',
): Promise<void> {
  const primary = await queryPrimary(deps.sessions, pair.source);
  const slot = slotFor(pair.destination, hostCtx.id);
  await reserveStandbySlot(deps, pair, primary, hostCtx);
  const { options, env } = connectionFor(login, primary);
  const { PGPASSWORD: password = '', ...rest } = env;
  const settings = settingsText({
    ...inheritedSettings(primary.settings, 'max_wal_size'),
    primary_conninfo: formatConninfo(new Map([...options, ['application_name', slot]])),
    primary_slot_name: slot,
    max_logical_replication_workers: '0',
    autovacuum: 'off',
    wal_retrieve_retry_interval: '500ms',
    // Use at most 2 GiB (in 8 kB pages), because the source host may have more memory.
    shared_buffers: String(Math.min(2 ** 18, Number(primary.settings['shared_buffers']))),
  });
  // The commit flushes WAL past this LSN, so the standby is certain to receive it.
  const position = await primary.withClient(async (client) => {
    await client.query(
      "BEGIN; SET LOCAL synchronous_commit = local; SELECT pg_logical_emit_message(true, 'rollgate', '')",
    );
    const lsn = await scalar<string>(client, 'SELECT pg_current_wal_insert_lsn()::text');
    await client.query('COMMIT');
    return lsn ?? '';
  });
  await runStandbyJob(hostCtx, `stream WAL from ${primary.node}`, {
    script: followScript,
    args: [position, then === 'stop' ? 'stop' : ''],
    env: {
      ...rest,
      SETTINGS: settings.trimEnd(),
      PASSWORD: `*:*:*:*:${password.replaceAll(/[\\:]/g, '\\$&')}`,
    },
  });
}
