import type { Obstacle } from '../../../core/index.js';
import type { PgbouncerSettings } from './settings.js';

/** From the lines of `inspectScript`: what would keep a run from holding clients and sending them on. */
export function obstaclesIn(
  router: string,
  settings: PgbouncerSettings,
  nodes: readonly string[],
  said: string,
  {
    migrates = false,
    here,
  }: { readonly migrates?: boolean | undefined; readonly here?: string | undefined } = {},
): readonly Obstacle[] {
  const lines = said.split('\n').map((line) => line.trim().split(' '));
  const of = (kind: string): string[][] => lines.filter(([k]) => k === kind).map(([, ...rest]) => rest);
  const [silent] = of('console');
  if (silent) {
    const [socket = '', ...why] = silent;
    return [
      {
        code: 'ROUTER_UNREACHABLE',
        message: `PgBouncer at ${socket} does not take commands of ${settings.admin}: ${why.join(' ')}`,
        remedy: `Correct sockets, port, user and admin of routing, or name ${settings.admin} in admin_users.`,
      },
    ];
  }
  const config = new Map(of('config').map(([key = '', value = '']) => [key, value]));
  const found: Obstacle[] = [];
  const add = (code: string, what: string, remedy: string, acceptAs?: string): void => {
    const message = `${router}: ${what}`;
    if (found.some((o) => o.message === message)) return;
    found.push({ code, message, remedy, ...(acceptAs !== undefined && { acceptAs }) });
  };
  const aliases = new Map(of('alias').map(([at = '', node = '']) => [at, node]));
  const entries = of('entry');
  const pools = of('pool');
  for (const name of [...settings.writes, ...settings.reads]) {
    if (entries.filter(([entry]) => entry === name).length >= settings.sockets.length) continue;
    add(
      'ROUTER_LACKS_NAME',
      `not every process has an entry ${name}; there is ${[...new Set(entries.map(([entry = '']) => entry))].join(', ') || 'none that leads to a node'}`,
      'Correct writes and reads of routing.',
    );
  }
  for (const [entry = '', at = '', paused, mode = '-'] of entries) {
    if (settings.reads.includes(entry)) {
      if (!nodes.includes(at) && !aliases.has(at)) continue;
      add(
        'ROUTER_CUTS_READS',
        `${entry} leads to the node at ${at} itself, so that its clients would be cut off when that is stopped`,
        'Let it lead to a router of kind haproxy or command that has all replicas, or take it out of reads.',
      );
      continue;
    }
    const node = aliases.get(at);
    if (settings.beside !== undefined) {
      const there = node ?? (nodes.includes(at) ? at : undefined);
      if (here !== undefined && there !== undefined && there !== here) {
        add(
          'ROUTER_ENTRY',
          `${entry} leads to the node ${there}, though this PgBouncer stands beside ${settings.beside}`,
          'Let it lead to the node beside it, or take beside out of routing.',
        );
      }
    } else {
      const ofList = nodesInTurn(at, nodes);
      if (ofList !== undefined) {
        add(
          'ROUTER_ENTRY',
          `${entry} leads to several hosts in turn, ${ofList} among them, and not to whoever takes writes`,
          'Give it one host: that of the primary, or of another router.',
        );
      } else if (node !== undefined && isSocket(at)) {
        add(
          'ROUTER_ENTRY',
          `${entry} leads to the node ${node} by a socket, and cannot lead to another machine so`,
          `Write host= and port= of the primary into its entry, as ${node} has them. ${ofItsOwn}`,
        );
      } else if (node !== undefined) {
        add(
          'ROUTER_OTHER_NAME',
          `${entry} leads to ${at}, which is the node ${node} by another name, and would be left there`,
          `Let its file call the node as the cluster file does, or say by nodes of routing what it calls them. ${ofItsOwn}`,
          // In a migration nobody else takes it to the other cluster.
          migrates ? undefined : 'router-follows-by-name',
        );
      } else if (migrates && !nodes.includes(at)) {
        add(
          'ROUTER_BETWEEN',
          `${entry} leads to ${at}, which is no node, and would be left there when the writes go to the other cluster`,
          'Say by nodes of routing at which address it finds the nodes of each cluster, or take this router out of routing.',
        );
      }
    }
    // A user may have a mode of his own, which counts more than that of the entry.
    const own = pools.filter(([of]) => of === entry);
    const absent = of('user').filter(([name]) => !pools.some(([, user]) => user === name));
    const sessions = [
      ...own.filter(([, , pool]) => pool === 'session').map(([, user]) => user),
      ...absent.map(([name]) => name),
    ];
    if (
      own.length === 0 ? (mode === '-' ? config.get('pool_mode') : mode) === 'session' : sessions.length > 0
    ) {
      add(
        'ROUTER_SESSION_POOL',
        `${entry} is in pool_mode session${sessions.length === 0 ? '' : ` for ${sessions.join(', ')}`}, so that a client keeps his connection to the primary until he leaves. Nobody can be held so between two transactions: these sessions end when the primary moves, with an error. Whoever connects meanwhile waits, and is sent on`,
        'Set pool_mode=transaction for them in its [databases] or [users], where they bear that.',
        'router-session-pools',
      );
    }
    if (paused !== '0' && of('holding').length > 0) {
      const remedy =
        'Wait: the run lets its clients go, or else this machine does as soon as a node takes writes.';
      add('ROUTER_PAUSED', `${entry} is paused by a run of rollgate`, remedy);
    } else if (paused !== '0') {
      add('ROUTER_PAUSED', `${entry} is paused`, `Find out by whom, then: RESUME ${entry}.`);
    }
  }
  if (settings.beside !== undefined && here === undefined) {
    add(
      'ROUTER_LACKS_NAME',
      `there is no node ${settings.beside} beside it`,
      'Give beside of routing the id of a node.',
    );
  }
  if (settings.beside !== undefined && migrates) {
    add(
      'ROUTER_BETWEEN',
      `it serves the clients of ${settings.beside} alone, and takes nobody to another cluster`,
      'Take this router out of routing: its clients find the other cluster themselves.',
    );
  }
  const leftOut = new Set(
    of('other').flatMap(([entry = '', at = '']) =>
      nodes.includes(at) || aliases.has(at) ? [`${entry} (at ${at})`] : [],
    ),
  );
  if (leftOut.size > 0) {
    add(
      'ROUTER_LEFT_OUT',
      `${[...leftOut].join(', ')}: in neither writes nor reads, though at a node. Nobody would hold these clients, or send them on: when the primary has moved their writes fail`,
      "Name in writes whoever writes; '*' is the fallback entry, and everybody whom it serves.",
      'router-entries-left-out',
    );
  }
  const waits = Number(config.get('query_wait_timeout') ?? 0) * 1000;
  const most = settings.hold.limit;
  if (waits > 0 && waits <= most) {
    add(
      'ROUTER_IMPATIENT',
      `query_wait_timeout is ${waits} ms, so that clients who are held for up to ${most} ms would get errors`,
      'Raise it, or lower hold.limit of routing.',
    );
  }
  // They have names of files, in which there may be blanks.
  for (const line of said.split('\n')) {
    const [kind, entry = '', why = ''] = line.split('\t');
    if (kind !== 'stuck') continue;
    if (entry === '-') {
      const remedy = `Name the files that have the entries, and give them to ${settings.user}.`;
      add('ROUTER_RIGHTS', `to ${settings.user}, ${why}`, remedy);
    } else if (entry === '/') {
      add('ROUTER_ENTRY', why, 'Correct that line.');
    } else {
      add(
        'ROUTER_ENTRY',
        `nothing could send ${entry} to a new primary: it ${why}`,
        'Give it host= and port= of the primary, in a file that PgBouncer reads or that files of routing names.',
      );
    }
  }
  for (const [node = '', ...why] of of('login')) {
    add(
      'ROUTER_NO_LOGIN',
      `${settings.user} does not get into the node at ${node} from there: ${why.join(' ')}`,
      `Let it in as ${settings.login.user}: a line in pg_hba.conf of the node, and the password in the .pgpass of ${settings.user} on the machine of PgBouncer. It must see which node takes writes.`,
    );
  }
  return found;
}

const ofItsOwn = 'Where each node has a PgBouncer of its own, say by beside of routing which node this is.';

const isSocket = (at: string): boolean => /^(:|\/|@)/.test(at);

/** Of a list of hosts, which PgBouncer takes in turn: those that are nodes. */
function nodesInTurn(at: string, nodes: readonly string[]): string | undefined {
  const port = at.slice(at.lastIndexOf(':'));
  const hosts = at.slice(0, -port.length).split(',');
  const found = hosts.map((host) => host + port).filter((address) => nodes.includes(address));
  return hosts.length > 1 && found.length > 0 ? found.join(' and ') : undefined;
}
