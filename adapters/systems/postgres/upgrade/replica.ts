import type { ClientBase } from 'pg';
import type { ClusterSpec, EffectContext, HostLookup, LaunchSpec, ToolRun } from '../../../../core/index.js';
import { nodeSpec, RollgateError } from '../../../../core/index.js';
import {
  formatConninfo,
  hostNameSql,
  namesNodeAddresses,
  parseConninfo,
  redirect,
  targetsOf,
  usesHostName,
} from '../server/conninfo.js';
import { isPrimaryServer } from '../server/primary.js';
import { yieldsRows, scalar } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { autoConf, readSetting, withOriginalBytes, writeSetting } from './auto-conf.js';
import {
  ensureSlot,
  failoverSlots,
  pausedSync,
  primarySlotName,
  slotOf,
  slotSync,
} from './switchover-slots.js';
import { DataDirectory } from '../../data-directory.js';

/*
 * Configures a node to stream from an upstream node, through SQL if it is running and through its files if it
 * is stopped.
 */

export const standbySignal = 'standby.signal';

/**
 * Points a running replica at `upstream` and reloads it, without waiting for it to connect. This is
 * idempotent. https://www.postgresql.org/docs/17/runtime-config-replication.html#GUC-PRIMARY-CONNINFO
 * @param upstream Its `identity`, the system identifier, is queried if it is absent.
 * @param ready Delays the change until it resolves. The checks and the slot creation happen before that.
 */
export async function repoint(
  sessions: Sessions,
  cluster: ClusterSpec,
  node: string,
  upstream: { readonly id: string; readonly client: ClientBase; readonly identity?: string | undefined },
  ready?: Promise<unknown>,
): Promise<void> {
  await sessions.withClient(cluster, node, async (client) => {
    if (await isPrimaryServer(client)) {
      throw new RollgateError(
        'PRIMARY_MOVED',
        `${node} is not a replica`,
        'Nothing was changed. Check which node is the primary, then retry.',
      );
    }
    const identity = 'SELECT system_identifier::text FROM pg_control_system()';
    const [actual, expected] = await Promise.all([
      scalar<string>(client, identity),
      upstream.identity ?? scalar<string>(upstream.client, identity),
    ]);
    if (actual !== expected) {
      throw new RollgateError(
        'IDENTITY_CHANGED',
        `the server at the address of ${node} has system identifier ${actual ?? ''}, but ${upstream.id} has ${expected ?? ''}`,
        `Nothing was changed. Correct the address of ${node} in the cluster file, then start a new run.`,
      );
    }
    const slot = await primarySlotName(client);
    if (slot !== undefined) await ensureSlot(upstream.client, slot);
    const conninfo = (await scalar<string>(client, "SELECT current_setting('primary_conninfo')")) ?? '';
    // Hosts in different domains can share a name, so the name alone proves nothing. With `ready`, the upstream is new.
    if (
      !ready &&
      (await namesUpstreamHost(cluster, node, upstream, conninfo)) &&
      ((await streamsFrom(upstream.client, node)) || (await isDelayed(client)))
    )
      return;
    const wanted = connectionTo(cluster, node, upstream.id, conninfo);
    const isSame = isSameConnection(conninfo, wanted);
    // An unchanged connection string proves the upstream only if it names a single host.
    if (isSame && targetsOf(parseConninfo(conninfo)).length === 1) return;
    await ready;
    if (isSame && (await streamsFrom(upstream.client, node))) return;
    // With a host list, the replica may be streaming from another host. A trailing space changes the value
    // and forces a reconnect.
    const text = wanted === conninfo ? `${wanted} ` : wanted;
    await client.query(`ALTER SYSTEM SET primary_conninfo = ${client.escapeLiteral(text)}`);
    await client.query('SELECT pg_reload_conf()');
  });
}

/** A password file or a certificate may match only the host name, so a restart must not replace it with an address. */
async function namesUpstreamHost(
  cluster: ClusterSpec,
  node: string,
  upstream: { readonly id: string; readonly client: ClientBase },
  conninfo: string,
): Promise<boolean> {
  if (namesNodeAddresses(cluster, node, conninfo)) return false;
  const hostName = await scalar<string | null>(upstream.client, `SELECT ${hostNameSql}`);
  return targetsOf(parseConninfo(conninfo)).some((target) =>
    usesHostName(target, nodeSpec(cluster, upstream.id), hostName),
  );
}

/** A delayed replica does not reconnect until it has replayed the WAL that it already has. */
export const isDelayed = (client: ClientBase): Promise<boolean> =>
  yieldsRows(client, "SELECT FROM pg_settings WHERE name = 'recovery_min_apply_delay' AND setting <> '0'");

export const connectionTo = (cluster: ClusterSpec, node: string, upstream: string, options: string): string =>
  formatConninfo(redirect(parseConninfo(options), nodeSpec(cluster, node), nodeSpec(cluster, upstream)));

const isSameConnection = (a: string, b: string): boolean =>
  formatConninfo(parseConninfo(a)) === formatConninfo(parseConninfo(b));

/**
 * Returns whether `node` is streaming according to its upstream. On the replica, a WAL receiver in a restart
 * loop can appear to stream.
 */
export const streamsFrom = (upstream: ClientBase, node: string): Promise<boolean> =>
  yieldsRows(
    upstream,
    "SELECT FROM pg_stat_replication WHERE state = 'streaming' AND lower(application_name) = lower($1)",
    [node],
  );

/**
 * Configures a stopped node to start as a replica. Like `pg_basebackup -R`, it writes `standby.signal` and
 * `postgresql.auto.conf`. The connection options come from the node's previous `primary_conninfo`, or else
 * from the upstream's. https://www.postgresql.org/docs/17/app-pgbasebackup.html
 * @param upstream `undefined` if there is no primary, in which case the node keeps its connection settings.
 * @param isRestart Whether the node has been streaming with its current settings, unlike a previous primary.
 */
export async function startAsReplica(
  deps: ReplicaDependencies,
  cluster: ClusterSpec,
  node: string,
  upstream: string | undefined,
  ctx: EffectContext,
  isRestart = false,
): Promise<void> {
  const host = deps.host(nodeSpec(cluster, node));
  const original = await host.files.read(autoConf, ctx);
  const text = original?.toString('utf8') ?? '';
  const connected =
    upstream === undefined
      ? text
      : await withUpstream(deps, cluster, { node, upstream, text, isRestart }, ctx);
  const changed = await withoutTargets(deps, cluster, node, connected, ctx);
  // Write `standby.signal` first, so that the node can no longer start as a primary.
  if ((await host.files.read(standbySignal, ctx)) === undefined) {
    await host.files.write(standbySignal, '', ctx);
  }
  if (changed !== text) await host.files.write(autoConf, withOriginalBytes(changed, original), ctx);
}

/**
 * Disables slot synchronization on a stopped previous primary, where its original failover slots would make
 * synchronization fail. `cleanUpSlots` drops them and enables it again.
 */
export async function pauseSlotSync(
  deps: ReplicaDependencies,
  cluster: ClusterSpec,
  { node, upstream }: { readonly node: string; readonly upstream: string },
  ctx: EffectContext,
): Promise<void> {
  if (!(await deps.sessions.withClient(cluster, upstream, (client) => yieldsRows(client, failoverSlots()))))
    return;
  const spec = nodeSpec(cluster, node);
  const original = await deps.host(spec).files.read(autoConf, ctx);
  const text = original?.toString('utf8') ?? '';
  const settings = await readOfflineSettings(deps, cluster, node, { names: [slotSync], text }, ctx);
  if (settings.get(slotSync) !== 'on') return;
  await deps
    .host(spec)
    .files.write(autoConf, withOriginalBytes(writeSetting(text, slotSync, pausedSync), original), ctx);
}

export interface ReplicaDependencies {
  readonly sessions: Sessions;
  readonly host: HostLookup;
  readonly launch: (cluster: ClusterSpec, node: string) => LaunchSpec;
}

/**
 * Returns the text of `postgresql.auto.conf` with a connection to `upstream`, and creates the node's slot
 * there if needed.
 */
async function withUpstream(
  deps: ReplicaDependencies,
  cluster: ClusterSpec,
  {
    node,
    upstream,
    text,
    isRestart,
  }: { readonly node: string; readonly upstream: string; readonly text: string; readonly isRestart: boolean },
  ctx: EffectContext,
): Promise<string> {
  // Configuration management may have put these settings in `postgresql.conf` or an included file.
  const unwritten = ['primary_conninfo', 'primary_slot_name'].filter((n) => !readSetting(text, n));
  const otherSettings = await readOfflineSettings(deps, cluster, node, { names: unwritten, text }, ctx);
  const configured = (name: string): string | undefined => readSetting(text, name) || otherSettings.get(name);
  // The upstream supplies defaults for a node that has never been a replica: its connection options, and
  // whether to use a slot.
  const donor = await deps.sessions.withClient(cluster, upstream, async (client) => {
    const { rows } = await client.query<{ conninfo: string; usesSlots: boolean }>(
      `SELECT current_setting('primary_conninfo') AS conninfo, current_setting('primary_slot_name') <> ''
              OR EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = $1) AS "usesSlots"`,
      [slotOf(node)],
    );
    const slot = configured('primary_slot_name') || (rows[0]?.usesSlots === true ? slotOf(node) : undefined);
    if (slot !== undefined) await ensureSlot(client, slot);
    const own = configured('primary_conninfo');
    const isNamed =
      isRestart && !!own && (await namesUpstreamHost(cluster, node, { id: upstream, client }, own));
    return { conninfo: rows[0]?.conninfo, slot, isNamed };
  });
  const options = configured('primary_conninfo') || donor.conninfo;
  if (!options) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `could not configure ${node} as a replica because primary_conninfo is not set on either ${node} or ${upstream}`,
      `Set primary_conninfo on ${upstream} so that rollgate can copy the connection settings, then retry. The setting has no effect while ${upstream} is the primary.`,
    );
  }
  const wanted = connectionTo(cluster, node, upstream, options);
  const isCurrent = donor.isNamed || isSameConnection(configured('primary_conninfo') ?? '', wanted);
  const connected = isCurrent ? text : writeSetting(text, 'primary_conninfo', wanted);
  return donor.slot === undefined || donor.slot === configured('primary_slot_name')
    ? connected
    : writeSetting(connected, 'primary_slot_name', donor.slot);
}

/**
 * The neutral value of each recovery target. A primary ignores targets left by an earlier restore, but a
 * replica would stop or promote itself on reaching one.
 * https://www.postgresql.org/docs/17/runtime-config-wal.html#RUNTIME-CONFIG-WAL-RECOVERY-TARGET
 */
export const recoveryTargets: Readonly<Record<string, string>> = {
  recovery_target: '',
  recovery_target_lsn: '',
  recovery_target_name: '',
  recovery_target_time: '',
  recovery_target_xid: '',
  recovery_target_timeline: 'latest',
};

/**
 * Returns the text of `postgresql.auto.conf` with overrides for the recovery targets set in any configuration
 * file.
 */
async function withoutTargets(
  deps: ReplicaDependencies,
  cluster: ClusterSpec,
  node: string,
  text: string,
  ctx: EffectContext,
): Promise<string> {
  const names = Object.keys(recoveryTargets);
  const settings = await readOfflineSettings(deps, cluster, node, { names, text }, ctx);
  return [...settings].reduce((changed, [name, value]) => {
    const neutral = recoveryTargets[name] ?? '';
    return value === neutral ? changed : writeSetting(changed, name, neutral);
  }, text);
}

/**
 * Reads a stopped server's settings with `postgres -C`. Returns an empty map if its files cannot set any of
 * `names`. https://www.postgresql.org/docs/17/app-postgres.html
 * @param text The content of `postgresql.auto.conf`.
 */
async function readOfflineSettings(
  { host: hostOf, launch }: ReplicaDependencies,
  cluster: ClusterSpec,
  node: string,
  { names, text }: { readonly names: readonly string[]; readonly text: string },
  ctx: EffectContext,
): Promise<ReadonlyMap<string, string>> {
  const host = hostOf(nodeSpec(cluster, node));
  const settings = new Map<string, string>();
  const main = await host.files.read('postgresql.conf', ctx);
  const maySet = new RegExp(`^\\s*(${names.join('|')}|include)`, 'im');
  // Each lookup starts a process, so skip them if possible. On Debian, `postgresql.conf` is outside the data
  // directory and cannot be checked here.
  if (main && ![text, main.toString('utf8')].some((file) => maySet.test(file))) return settings;
  const { args, ...binary } = await findServerBinary({ host: hostOf, launch }, cluster, node, ctx);
  // A service can name the data directory in `PGDATA`, which `postmaster.opts` does not record.
  const dataDir = args.includes('-D') ? undefined : DataDirectory.parse(nodeSpec(cluster, node).host);
  const location = dataDir === undefined ? [] : ['-D', dataDir];
  for (const name of names) {
    const tool = { ...binary, args: [...location, ...args, '-C', name], timeoutMs: 10_000 };
    const { code, stdout, stderr } = await host.exec.run(tool, ctx);
    if (code !== 0) {
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `${node} cannot start with its current configuration: ${stderr.trim()}`,
        `Correct the configuration of ${node}, then retry.`,
      );
    }
    settings.set(name, stdout.trim());
  }
  return settings;
}

/** Returns the server's binary and arguments in the form that `host.exec.run` takes. */
export async function findServerBinary(
  { host: hostOf, launch }: Pick<ReplicaDependencies, 'host' | 'launch'>,
  cluster: ClusterSpec,
  node: string,
  ctx: EffectContext,
): Promise<Pick<ToolRun, 'artifact' | 'executable' | 'args'>> {
  const host = hostOf(nodeSpec(cluster, node));
  // `postmaster.opts` contains the absolute path of the binary.
  if (host.lifecycle.usesServiceConfig) {
    const text = (await host.files.read('postmaster.opts', ctx))?.toString('utf8') ?? '';
    return { artifact: '', ...parsePostmasterOpts(text) };
  }
  const { executable, args } = launch(cluster, node);
  const version = (await host.software.installedVersion(ctx)) ?? '';
  return { artifact: cluster.artifacts[version]?.path ?? '', executable, args };
}

/**
 * Parses `postmaster.opts`, which holds the last start's binary followed by each argument in double quotes.
 */
function parsePostmasterOpts(text: string): Pick<LaunchSpec, 'executable' | 'args'> {
  const args = [...text.matchAll(/ "([^"]*)"/g)].map(([, arg = '']) => arg);
  return { executable: text.split(' "', 1)[0]?.trim() ?? '', args };
}
