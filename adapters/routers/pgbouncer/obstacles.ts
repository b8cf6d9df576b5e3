import type { Code, RiskName } from '../../../core/codes.js';
import { type ClusterSpec, listed, type Obstacle } from '../../../core/index.js';
import type { PgbouncerSettings } from './settings.js';

/*
 * For a switchover, a run pauses the entries in `routing.writes`, and edits those whose address is exactly
 * that of a node. Any other address is assumed to be a load balancer.
 */

interface InspectionOptions {
  /** Clients will be redirected to another cluster. */
  readonly isMajorUpgrade?: boolean | undefined;
  /** How long clients may be paused, if the run stops all nodes. */
  readonly outageMs?: number | undefined;
  /** The address of the node in `routing.beside`. */
  readonly colocatedAddress?: string | undefined;
}

/** The parsed output of `inspect.sh`, and what the checks compare it with. */
interface Inspection extends InspectionOptions {
  readonly settings: PgbouncerSettings;
  readonly nodes: readonly string[];
  readonly config: ReadonlyMap<string, string>;
  /** Maps other addresses of a node to its address in `nodes`. */
  readonly aliases: ReadonlyMap<string, string>;
  /** Returns the remaining words of each line that starts with `kind`. */
  rows(kind: string): string[][];
  /** Reports a failed check. Duplicates from several PgBouncer processes are dropped. */
  add(code: Code, message: string, remedy: string, acceptAs?: RiskName): void;
}

/** `output` is the output of `inspect.sh`. */
export function pgbouncerObstacles(
  router: string,
  settings: PgbouncerSettings,
  nodes: readonly string[],
  output: string,
  options: InspectionOptions = {},
): readonly Obstacle[] {
  const lines = output.split('\n').map((line) => line.trim().split(' '));
  const rows = (kind: string): string[][] => lines.filter(([k]) => k === kind).map(([, ...rest]) => rest);
  const obstacles: Obstacle[] = [];
  const add: Inspection['add'] = (code, problem, remedy, acceptAs) => {
    const message = `${router}: ${problem}`;
    if (obstacles.some((o) => o.message === message)) return;
    obstacles.push({ code, message, remedy, ...(acceptAs !== undefined && { acceptAs }) });
  };
  const [consoleError] = rows('console');
  if (consoleError) {
    const [socket = '', ...reason] = consoleError;
    add(
      'ROUTER_UNREACHABLE',
      `could not run admin commands as ${settings.admin} through ${socket}: ${reason.join(' ')}`,
      `Check routing.sockets, routing.port, routing.user and routing.admin in the cluster file, or add ${settings.admin} to PgBouncer's admin_users. If you generated the file before installing the sudo rules, run rollgate discover again.`,
    );
    return obstacles;
  }
  const config = new Map(rows('config').map(([key = '', value = '']) => [key, value]));
  const aliases = new Map(rows('alias').map(([address = '', node = '']) => [address, node]));
  const inspection: Inspection = { ...options, settings, nodes, config, aliases, rows, add };
  checkEntries(inspection);
  checkInstance(inspection);
  checkWaitTimeout(inspection);
  checkOutageTimeouts(inspection);
  checkConfigFiles(inspection, output);
  const [firstLogin] = rows('login');
  if (firstLogin) {
    const addresses = rows('login').map(([address = '']) => address);
    add(
      'ROUTER_NO_LOGIN',
      `system user ${settings.user} could not connect from the PgBouncer host to ${addresses.join(', ')}: ${firstLogin.slice(1).join(' ')}`,
      `Check that the PgBouncer host can reach the nodes. If the login was rejected, allow role ${settings.login.user} in their pg_hba.conf, and add its password to ~${settings.user}/.pgpass-rollgate (mode 0600, in the format of .pgpass) on the PgBouncer host. rollgate uses this connection to find the primary.`,
    );
  }
  for (const [address = '', ...reason] of rows('indirect-login')) {
    add(
      'ROUTER_NO_LOGIN',
      `system user ${settings.user} could not log in through ${address}, to which an entry of routing.writes points: ${reason.join(' ')}`,
      `Add the password of role ${settings.login.user} for ${address} to ~${settings.user}/.pgpass-rollgate (mode 0600, in the format of .pgpass) on the PgBouncer host, and allow the role from the load balancer's host in pg_hba.conf. rollgate resumes paused clients only after this connection has reached the primary.`,
    );
  }
  return obstacles;
}

function checkEntries(inspection: Inspection): void {
  const { settings, nodes, aliases, rows, add } = inspection;
  // Each process (socket) reports its own row: `NAME ADDRESS PAUSED POOL_MODE`, with `-` for an unset mode.
  const entries = rows('entry');
  for (const name of [...settings.writes, ...settings.reads]) {
    if (entries.filter(([entry]) => entry === name).length >= settings.sockets.length) continue;
    add(
      'ROUTER_LACKS_NAME',
      `database entry ${name} is missing from at least one PgBouncer process (entries from routing.writes and routing.reads that were found: ${[...new Set(entries.map(([entry = '']) => entry))].join(', ') || 'none'})`,
      'Correct routing.writes and routing.reads in the cluster file.',
    );
  }
  for (const [entry = '', address = '', paused, mode = '-'] of entries) {
    if (settings.reads.includes(entry)) {
      if (!nodes.includes(address) && !aliases.has(address)) continue;
      add(
        'ROUTER_CUTS_READS',
        `database entry ${entry} (routing.reads) points directly to the node at ${address}, so its clients would be disconnected when that node stops`,
        'Point the PgBouncer entry to a load balancer (routing kind haproxy or command) that serves all replicas, or remove it from routing.reads.',
      );
      continue;
    }
    checkWriteTarget(inspection, entry, address);
    checkPoolMode(inspection, entry, mode);
    if (paused !== '0' && rows('watchdog-armed').length > 0) {
      const remedy =
        'Wait for the run to resume the clients. If its worker has crashed, the watchdog on the PgBouncer host resumes them as soon as a node accepts writes.';
      add('ROUTER_PAUSED', `database entry ${entry} is paused by a rollgate run`, remedy);
    } else if (paused !== '0') {
      add(
        'ROUTER_PAUSED',
        `database entry ${entry} is paused`,
        `Check that the pause is no longer needed, then run RESUME ${entry} in the PgBouncer console.`,
      );
    }
  }
}

/** Checks that an entry of `routing.writes`, which points to `address`, can follow the primary. */
function checkWriteTarget(inspection: Inspection, entry: string, address: string): void {
  const { settings, nodes, aliases, colocatedAddress, isMajorUpgrade, add } = inspection;
  // The entry of a single server is never redirected.
  if (nodes.length === 1 && !isMajorUpgrade) return;
  const node = aliases.get(address);
  const rotatedNodes = roundRobinNodes(address, nodes);
  if (settings.beside !== undefined) {
    const target = node ?? (nodes.includes(address) ? address : undefined);
    if (colocatedAddress !== undefined && target !== undefined && target !== colocatedAddress) {
      add(
        'ROUTER_ENTRY',
        `database entry ${entry} points to the node at ${target}, but routing.beside assigns this PgBouncer to ${settings.beside}`,
        `Point the PgBouncer entry to ${settings.beside}, or remove routing.beside.`,
      );
    }
  } else if (rotatedNodes !== undefined) {
    add(
      'ROUTER_ENTRY',
      `database entry ${entry} rotates between several hosts, including ${rotatedNodes}, instead of always using the primary`,
      'Set a single host in the PgBouncer entry, either the primary or a load balancer.',
    );
  } else if (node !== undefined && isSocket(address)) {
    add(
      'ROUTER_ENTRY',
      `database entry ${entry} connects to the node at ${node} through a Unix socket, so it cannot be redirected to another host`,
      `Set host= and port= in the PgBouncer entry to the primary's address, in the same form as ${node}. ${perNodeHint}`,
    );
  } else if (node !== undefined) {
    add(
      'ROUTER_OTHER_NAME',
      `database entry ${entry} points to ${address}, an alias for the node at ${node}, and would not be redirected to the new primary`,
      `Use the address from the cluster file in the PgBouncer configuration, or declare the alias in routing.nodes, as in nodes: { NODE_ID: '${address}' }. ${perNodeHint}`,
      // A DNS name can follow a switchover, but not a cutover to another cluster.
      isMajorUpgrade ? undefined : 'router-follows-by-name',
    );
  } else if (isMajorUpgrade && !nodes.includes(address)) {
    add(
      'ROUTER_BETWEEN',
      `database entry ${entry} points to ${address}, which is not a node address, so it would not be redirected at cutover`,
      'In routing.nodes, list the addresses that PgBouncer uses for the nodes of each cluster. Alternatively, remove this PgBouncer from routing.',
    );
  }
}

/** A user's pool mode overrides that of the entry, which overrides the global setting. */
function checkPoolMode({ settings, config, rows, add }: Inspection, entry: string, mode: string): void {
  // `pool` rows are `DATABASE USER MODE`. `user` rows name the users that are configured for session pooling.
  const pools = rows('pool');
  const entryPools = pools.filter(([database]) => database === entry);
  const usersWithoutPool = rows('user').filter(([name]) => !pools.some(([, user]) => user === name));
  const sessions = [
    ...entryPools.filter(([, , pool]) => pool === 'session').map(([, user]) => user),
    ...usersWithoutPool.map(([name]) => name),
  ];
  const entryMode = mode === '-' ? config.get('pool_mode') : mode;
  // Pools report the effective mode, but exist only after a client has connected.
  if (entryPools.length === 0 ? entryMode === 'session' : sessions.length > 0) {
    add(
      'ROUTER_SESSION_POOL',
      `database entry ${entry} uses pool_mode=session${sessions.length === 0 ? '' : ` for ${sessions.join(', ')}`}, so clients cannot be paused between transactions. Existing sessions fail with an error during the switchover${settings.beside === undefined ? '. New connections wait and are then sent to the new primary' : ''}`,
      'If the applications support transaction pooling, set pool_mode=transaction in the [databases] or [users] section.',
      'router-session-pools',
    );
  }
}

function checkInstance(inspection: Inspection): void {
  const { settings, nodes, aliases, colocatedAddress, isMajorUpgrade, rows, add } = inspection;
  if (settings.beside !== undefined && colocatedAddress === undefined) {
    add(
      'ROUTER_LACKS_NAME',
      `routing.beside refers to unknown node ${settings.beside}`,
      'Set routing.beside to the ID of a node in the cluster file.',
    );
  }
  if (settings.beside !== undefined && isMajorUpgrade) {
    add(
      'ROUTER_BETWEEN',
      `this PgBouncer serves only node ${settings.beside} and cannot redirect clients to another cluster`,
      `${redirectHint} Otherwise, remove this PgBouncer from routing, and arrange for its clients to connect to the target cluster after cutover.`,
    );
  }
  // `other` rows are the entries that the routing settings do not cover.
  const unlisted = new Set(
    rows('other').flatMap(([entry = '', address = '']) =>
      nodes.includes(address) || aliases.has(address) ? [`${entry} (at ${address})`] : [],
    ),
  );
  if (unlisted.size > 0) {
    add(
      'ROUTER_LEFT_OUT',
      `some database entries point to a node but are not listed in routing.writes or routing.reads: ${[...unlisted].join(', ')}. Their clients would not be paused or redirected, so their writes would fail after the switchover`,
      "In routing.writes, list every PgBouncer entry that clients use for writes. Use '*' for the fallback entry and all databases that it serves.",
      'router-entries-left-out',
    );
  }
}

function checkWaitTimeout({ settings, config, add }: Inspection): void {
  const waitTimeoutMs = Number(config.get('query_wait_timeout') ?? 0) * 1000;
  const pauseLimitMs = settings.hold.limit;
  if (waitTimeoutMs > 0 && waitTimeoutMs <= pauseLimitMs) {
    add(
      'ROUTER_IMPATIENT',
      `query_wait_timeout is ${waitTimeoutMs} ms, so clients that are paused for up to ${pauseLimitMs} ms would receive errors`,
      'Raise query_wait_timeout, or lower routing.hold.limit.',
    );
  }
}

/**
 * The timeouts that disconnect a paused client (`pool_client_maint` in PgBouncer's `src/janitor.c`), each with the time
 * that it must allow for a rollback. `client_login_timeout` affects only the first clients of a pool, so it needs none.
 */
const rollbackAllowancesMs = { query_wait_timeout: 30_000, query_timeout: 30_000, client_login_timeout: 0 };

function checkOutageTimeouts({ config, outageMs, add }: Inspection): void {
  if (outageMs === undefined) return;
  for (const [name, allowanceMs] of Object.entries(rollbackAllowancesMs)) {
    const timeoutMs = Number(config.get(name) ?? 0) * 1000;
    if (timeoutMs === 0 || timeoutMs >= outageMs + allowanceMs) continue;
    add(
      'ROUTER_IMPATIENT',
      `${name} is ${timeoutMs} ms, but the cutover can pause clients for ${outageMs + allowanceMs} ms`,
      `Raise ${name}, or lower the limit with --max-write-pause or cutover.maxWritePause.`,
      'router-wait-timeout',
    );
  }
}

function checkConfigFiles({ settings, add }: Inspection, output: string): void {
  // These lines are separated by tabs, because file names can contain spaces.
  for (const line of output.split('\n')) {
    const [kind, entry = '', reason = ''] = line.split('\t');
    if (kind !== 'blocker') continue;
    if (entry === '/permissions') {
      const remedy = `In routing.files, list the files that contain PgBouncer's [databases] entries, and make them writable by ${settings.user}.`;
      add('ROUTER_RIGHTS', `${reason} for user ${settings.user}`, remedy);
    } else if (entry === '/syntax') {
      add('ROUTER_ENTRY', reason, 'Correct the invalid line in the PgBouncer configuration.');
    } else {
      add(
        'ROUTER_ENTRY',
        `database entry ${entry} cannot be redirected to a new primary because it ${reason}`,
        "Set host= and port= in the PgBouncer entry to the primary's address. The entry must be in a file that PgBouncer loads or that routing.files lists.",
      );
    }
  }
}

const perNodeHint =
  'If each node has its own PgBouncer, set routing.beside to the ID of the local node instead.';

/** Matches a Unix socket address, whose host is empty (`:5432`), a directory, or an abstract `@name`. */
const isSocket = (address: string): boolean => /^(:|\/|@)/.test(address);

/**
 * Names the nodes in a round-robin host list. Returns undefined for a single host or a list without nodes.
 */
function roundRobinNodes(address: string, nodes: readonly string[]): string | undefined {
  const port = address.slice(address.lastIndexOf(':'));
  const hosts = address.slice(0, -port.length).split(',');
  const matches = hosts.map((host) => host + port).filter((address) => nodes.includes(address));
  return hosts.length > 1 && matches.length > 0 ? matches.join(' and ') : undefined;
}

const redirectHint =
  "If this PgBouncer serves the whole cluster, set host= in its entries to the primary's address, allow its users from this host in pg_hba.conf on every node, and remove routing.beside.";

/** Reports the nodes whose promotion would leave the clients of the colocated instances without a primary. */
export function missingInstanceObstacles({ nodes, routing }: ClusterSpec): Obstacle[] {
  const served = [routing].flat().flatMap((entry) => entry['beside'] ?? []);
  const unserved = nodes.filter(({ id, promote }) => promote !== 'never' && !served.includes(id));
  if (unserved.length === 0) return [];
  return [
    {
      code: 'ROUTER_NOT_ON_EVERY_NODE',
      message: `routing has no PgBouncer for ${listed(unserved.map(({ id }) => id))}. An instance with routing.beside is never redirected, so its clients could not write after a switchover to such a node`,
      remedy: `Add a PgBouncer for each node to routing, or set promote: never on the nodes without one. ${redirectHint}`,
      acceptAs: 'router-not-on-every-node',
      switchoverOnly: true,
    },
  ];
}
