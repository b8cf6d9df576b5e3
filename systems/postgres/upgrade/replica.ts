import type { ClientBase } from 'pg';
import type { ClusterSpec, EffectContext, HostLookup, LaunchSpec, ToolRun } from '../../../core/index.js';
import { nodeSpec, RollgateError } from '../../../core/index.js';
import { formatConninfo, parseConninfo, redirect, targetsOf } from '../server/conninfo.js';
import { takesWrites } from '../server/primary.js';
import { finds, scalar } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { autoConf, readSetting, writeSetting } from './auto-conf.js';
import { ensureSlot, failoverSlots, pausedSync, primarySlotName, slotOf, slotSync } from './carry-slots.js';

export const standbySignal = 'standby.signal';

/**
 * Set whom a running replica follows, without waiting: it takes effect on reload. Idempotent.
 * https://www.postgresql.org/docs/17/runtime-config-replication.html#GUC-PRIMARY-CONNINFO
 *
 * @param once the replica changes when this is fulfilled; everything else is done before
 */
export async function repoint(
  sessions: Sessions,
  cluster: ClusterSpec,
  node: string,
  upstream: { readonly id: string; readonly client: ClientBase },
  once?: Promise<unknown>,
): Promise<void> {
  await sessions.on(cluster, node, async (client) => {
    if (await takesWrites(client)) {
      throw new RollgateError(
        'PRIMARY_MOVED',
        `${node} is not a replica`,
        'Nothing was changed. Check which node is the primary, then retry.',
      );
    }
    const identity = 'SELECT system_identifier::text FROM pg_control_system()';
    const [own, theirs] = await Promise.all([
      scalar<string>(client, identity),
      scalar<string>(upstream.client, identity),
    ]);
    if (own !== theirs) {
      throw new RollgateError(
        'IDENTITY_CHANGED',
        `the server at the address of ${node} has system identifier ${own ?? ''}, but ${upstream.id} has ${theirs ?? ''}`,
        `Nothing was changed. Correct the address of ${node} in the cluster file, then start a new run.`,
      );
    }
    const slot = await primarySlotName(client);
    if (slot !== undefined) await ensureSlot(upstream.client, slot);
    const conninfo = (await scalar<string>(client, "SELECT current_setting('primary_conninfo')")) ?? '';
    const wanted = connectionTo(cluster, node, upstream.id, conninfo);
    const isSame = isSameConnection(conninfo, wanted);
    if (isSame && targetsOf(parseConninfo(conninfo)).length === 1) return;
    await once;
    if (isSame && (await streamsFrom(upstream.client, node))) return;
    // With a list it may stream from another node of it. It connects anew when the text is another one.
    const text = wanted === conninfo ? `${wanted} ` : wanted;
    await client.query(`ALTER SYSTEM SET primary_conninfo = ${client.escapeLiteral(text)}`);
    await client.query('SELECT pg_reload_conf()');
  });
}

/** The connection of a node to `upstream`, with the options of one that it, or another replica, has had. */
export const connectionTo = (cluster: ClusterSpec, node: string, upstream: string, options: string): string =>
  formatConninfo(redirect(parseConninfo(options), nodeSpec(cluster, node), nodeSpec(cluster, upstream)));

const isSameConnection = (a: string, b: string): boolean =>
  formatConninfo(parseConninfo(a)) === formatConninfo(parseConninfo(b));

/** A receiver that fails and comes back at once seems to stream; its primary knows better. */
export const streamsFrom = (upstream: ClientBase, node: string): Promise<boolean> =>
  finds(
    upstream,
    "SELECT FROM pg_stat_replication WHERE state = 'streaming' AND lower(application_name) = lower($1)",
    [node],
  );

/**
 * Make a stopped node a replica of `upstream`, as `pg_basebackup -R` and `pg_rewind -R` do: standby.signal, and
 * the connection in postgresql.auto.conf. The options of its connection are its own former ones, or else those
 * that the upstream had when it was a replica. https://www.postgresql.org/docs/17/app-pgbasebackup.html
 *
 * @param upstream absent: there is no primary now; the node goes on with the connection that it has
 */
export async function startAsReplica(
  deps: ReplicaDependencies,
  cluster: ClusterSpec,
  node: string,
  upstream: string | undefined,
  ctx: EffectContext,
): Promise<void> {
  const spec = nodeSpec(cluster, node);
  const host = deps.host(spec);
  const text = (await host.files.read(autoConf, ctx))?.toString('utf8') ?? '';
  const connected =
    upstream === undefined ? text : await connectTo(deps, cluster, { node, upstream, text }, ctx);
  const changed = await withoutTargets(deps, cluster, node, connected, ctx);
  // The file standby.signal comes first: from here on no start makes the node a primary.
  if ((await host.files.read(standbySignal, ctx)) === undefined) {
    await host.files.write(standbySignal, '', ctx);
  }
  if (changed !== text) await host.files.write(autoConf, changed, ctx);
}

/**
 * A former primary has slots of its own in place of copies, and the server would end copying with an error: it begins when
 * `tidy` has dropped them.
 */
export async function pauseSlotSync(
  deps: ReplicaDependencies,
  cluster: ClusterSpec,
  { node, upstream }: { readonly node: string; readonly upstream: string },
  ctx: EffectContext,
): Promise<void> {
  if (!(await deps.sessions.on(cluster, upstream, (client) => finds(client, failoverSlots())))) return;
  const spec = nodeSpec(cluster, node);
  const text = (await deps.host(spec).files.read(autoConf, ctx))?.toString('utf8') ?? '';
  const set = await settingsAtRest(deps, cluster, node, { names: [slotSync], text }, ctx);
  if (set.get(slotSync) !== 'on') return;
  await deps.host(spec).files.write(autoConf, writeSetting(text, slotSync, pausedSync), ctx);
}

export interface ReplicaDependencies {
  readonly sessions: Sessions;
  readonly host: HostLookup;
  readonly launch: (cluster: ClusterSpec, node: string) => LaunchSpec;
}

/** The text of postgresql.auto.conf with a connection to `upstream`, where its slot is made. */
async function connectTo(
  deps: ReplicaDependencies,
  cluster: ClusterSpec,
  { node, upstream, text }: { readonly node: string; readonly upstream: string; readonly text: string },
  ctx: EffectContext,
): Promise<string> {
  // Configuration management writes them into postgresql.conf, or a file that this includes.
  const unwritten = ['primary_conninfo', 'primary_slot_name'].filter((n) => !readSetting(text, n));
  const elsewhere = await settingsAtRest(deps, cluster, node, { names: unwritten, text }, ctx);
  const own = (name: string): string | undefined => readSetting(text, name) || elsewhere.get(name);
  const donor = await deps.sessions.on(cluster, upstream, async (client) => {
    const { rows } = await client.query<{ conninfo: string; usesSlots: boolean }>(
      `SELECT current_setting('primary_conninfo') AS conninfo, current_setting('primary_slot_name') <> ''
              OR EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = $1) AS "usesSlots"`,
      [slotOf(node)],
    );
    const slot = own('primary_slot_name') || (rows[0]?.usesSlots === true ? slotOf(node) : undefined);
    if (slot !== undefined) await ensureSlot(client, slot);
    return { conninfo: rows[0]?.conninfo, slot };
  });
  const options = own('primary_conninfo') || donor.conninfo;
  if (!options) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `could not configure ${node} as a replica because primary_conninfo is not set on either ${node} or ${upstream}`,
      `Set primary_conninfo on ${upstream} so that rollgate can copy the connection settings, then retry. The setting has no effect while ${upstream} is the primary.`,
    );
  }
  const wanted = connectionTo(cluster, node, upstream, options);
  const isThere = isSameConnection(own('primary_conninfo') ?? '', wanted);
  const connected = isThere ? text : writeSetting(text, 'primary_conninfo', wanted);
  return donor.slot === undefined || donor.slot === own('primary_slot_name')
    ? connected
    : writeSetting(connected, 'primary_slot_name', donor.slot);
}

/**
 * Targets of a restore, long ago: a primary ignores them; a replica would stop there, or promote itself.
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

/** The same text with the harmless value of each recovery target that is set, wherever it is set. */
async function withoutTargets(
  deps: ReplicaDependencies,
  cluster: ClusterSpec,
  node: string,
  text: string,
  ctx: EffectContext,
): Promise<string> {
  const set = await settingsAtRest(deps, cluster, node, { names: Object.keys(recoveryTargets), text }, ctx);
  return [...set].reduce((changed, [name, value]) => {
    const harmless = recoveryTargets[name] ?? '';
    return value === harmless ? changed : writeSetting(changed, name, harmless);
  }, text);
}

/**
 * What a stopped server would start with: https://www.postgresql.org/docs/17/app-postgres.html (-C)
 * @param text its postgresql.auto.conf
 * @returns nothing where none of `names` is set
 */
async function settingsAtRest(
  { host: hostOf, launch }: ReplicaDependencies,
  cluster: ClusterSpec,
  node: string,
  { names, text }: { readonly names: readonly string[]; readonly text: string },
  ctx: EffectContext,
): Promise<ReadonlyMap<string, string>> {
  const spec = nodeSpec(cluster, node);
  const host = hostOf(spec);
  const found = new Map<string, string>();
  const main = await host.files.read('postgresql.conf', ctx);
  const maySet = new RegExp(`^\\s*(${names.join('|')}|include)`, 'im');
  // The server takes a process for each question: ask only if one may be set. Debian's file lies elsewhere.
  if (main && ![text, main.toString('utf8')].some((file) => maySet.test(file))) return found;
  const { args, ...program } = await serverProgram({ host: hostOf, launch }, cluster, node, ctx);
  for (const name of names) {
    const tool = { ...program, args: [...args, '-C', name], timeoutMs: 10_000 };
    const { code, stdout, stderr } = await host.exec.run(tool, ctx);
    if (code !== 0) {
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `${node} cannot start with its current configuration: ${stderr.trim()}`,
        `Correct the configuration of ${node}, then retry.`,
      );
    }
    found.set(name, stdout.trim());
  }
  return found;
}

/** The program of a server, as its host runs tools. */
export async function serverProgram(
  { host: hostOf, launch }: Pick<ReplicaDependencies, 'host' | 'launch'>,
  cluster: ClusterSpec,
  node: string,
  ctx: EffectContext,
): Promise<Pick<ToolRun, 'artifact' | 'executable' | 'args'>> {
  const spec = nodeSpec(cluster, node);
  const host = hostOf(spec);
  // The file postmaster.opts names the program in full.
  if (host.lifecycle.usesServiceConfig) {
    const text = (await host.files.read('postmaster.opts', ctx))?.toString('utf8') ?? '';
    return { artifact: '', ...startedWith(text) };
  }
  const { executable, args } = launch(cluster, node);
  const version = (await host.software.installedVersion(ctx)) ?? '';
  return { artifact: cluster.artifacts[version]?.path ?? '', executable, args };
}

/** The file has the program and each argument in double quotes, as the server was started last. */
function startedWith(text: string): Pick<LaunchSpec, 'executable' | 'args'> {
  const args = [...text.matchAll(/ "([^"]*)"/g)].map(([, arg = '']) => arg);
  return { executable: text.split(' "', 1)[0]?.trim() ?? '', args };
}
