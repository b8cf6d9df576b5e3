import { lookup } from 'node:dns/promises';
import { BlockList, isIP } from 'node:net';
import { type ClusterSpec, listed, type NodeSpec, type Obstacle } from '../../../core/index.js';
import { endpointOf } from '../server/conninfo.js';
import { settingsOf } from '../server/sessions.js';
import type { Member } from '../clone/members.js';
import { clientRules } from '../upgrade/preflight/client-rules.js';

/** Somebody who logs in by TCP. */
export interface Visitor {
  readonly database: string;
  readonly user: string;
  /** An address, a network as `address/bits`, or a name. */
  readonly from: string;
  readonly isEncrypted: boolean;
  readonly lacksPassword?: boolean;
}

/** `undefined`: only a server could tell. */
type Answer = boolean | undefined;

/** `255.255.255.0` → 24 */
const bitsOf = (mask: string): number =>
  mask
    .split(/[.:]/)
    .map((part) => parseInt(part || '0', mask.includes(':') ? 16 : 10).toString(2))
    .join('')
    .replaceAll('0', '').length;

function covers(rule: string, from: string): Answer {
  if (rule === 'all' || rule === from) return true;
  const [[network = '', bits], [address = '', own = '128']] = [rule.split('/'), from.split('/')];
  const family = isIP(network);
  if (family === 0 || isIP(address) === 0 || !(Number(bits) <= (family === 4 ? 32 : 128))) return undefined;
  if (family !== isIP(address) || Number(own) < Number(bits)) return false;
  const [list, type] = [new BlockList(), family === 4 ? 'ipv4' : 'ipv6'] as const;
  list.addSubnet(network, Number(bits), type);
  return list.check(address, type);
}

function names(field: string, name: string, byAll = true): Answer {
  const entries = field.split(',');
  if ((byAll && entries.includes('all')) || entries.some((entry) => entry.replaceAll('"', '') === name))
    return true;
  return entries.some((entry) => /^("?\/|[+@]|same(user|role|group)$)/.test(entry)) ? undefined : false;
}

/** The fields of each rule, with its network as one. */
export const rulesIn = (text: string): string[][] =>
  text
    .replaceAll(/\\\r?\n/g, '')
    .split('\n')
    .map((line) => {
      const fields = [
        ...(line
          .replace(/#.*/, '')
          .replaceAll(/,\s+/g, ',')
          .match(/(?:"[^"]*"|\S)+/g) ?? []),
      ];
      const [address = '', mask = ''] = fields.slice(3);
      if (isIP(mask) !== 0) fields.splice(3, 2, `${address}/${bitsOf(mask)}`);
      return fields;
    })
    .filter((fields) => fields.length > 0);

/**
 * Whether the text of a pg_hba.conf lets somebody in. No server runs on it yet that could be asked.
 * https://www.postgresql.org/docs/17/auth-pg-hba-conf.html
 */
export function letsIn(text: string, visitor: Visitor): Answer {
  const possible = new Set<boolean>();
  for (const [type = '', database = '', user = '', network = '', method = ''] of rulesIn(text)) {
    if (type.startsWith('include')) return undefined;
    if (!['host', 'hostnogssenc', visitor.isEncrypted ? 'hostssl' : 'hostnossl'].includes(type)) continue;
    const matches = [
      names(database, visitor.database, visitor.database !== 'replication'),
      names(user, visitor.user),
      covers(network, visitor.from),
    ];
    if (matches.includes(false)) continue;
    const passes =
      method !== 'reject' &&
      !(visitor.lacksPassword && ['scram-sha-256', 'md5', 'password'].includes(method));
    if (!matches.includes(undefined)) return possible.has(!passes) ? undefined : passes;
    possible.add(passes);
  }
  return possible.has(true) ? undefined : false;
}

/** A name that the worker does not know stays a name, of which no rule with an address can be told. */
export const addressOf = (host: string): Promise<string> =>
  lookup(host).then(
    (found) => found.address,
    () => host,
  );

export const isLoopback = (host: string): boolean => /^(localhost$|127\.|::1$)/.test(host);

/** The rules that a node will have. */
export interface HostRules {
  readonly text: string;
  /** Where somebody changes them. */
  readonly place: string;
  readonly hasTls: boolean;
  /** Whom replicas log in as. */
  readonly replicator: string;
  /** Servers of another cluster that log in as the worker does. */
  readonly subscribers?: readonly NodeSpec[];
}

const at = (node: NodeSpec): Promise<string> => addressOf(endpointOf(node).host);

/** The worker, as a node that is not there yet will see it. */
export async function workerAt(cluster: ClusterSpec, primary: Member, spec: NodeSpec): Promise<Visitor> {
  const { user, database, password, tls } = settingsOf(cluster);
  const isBesidePrimary = isLoopback(primary.worker) && !isLoopback(await at(spec));
  const from = isBesidePrimary ? await at(primary.spec) : primary.worker;
  return { user, database, from, isEncrypted: tls !== undefined, lacksPassword: password === undefined };
}

/** The lines that would let them in. What is encrypted now stays so. */
export const linesFor = (visitors: readonly Visitor[]): string =>
  listed([
    ...new Set(
      visitors.map(
        (v) =>
          `"${v.isEncrypted && v.database !== 'replication' ? 'hostssl' : 'host'} ${v.database} ${v.user} ${v.from}${['', '/32', '/128'][[0, 4, 6].indexOf(isIP(v.from))] ?? ''}"`,
      ),
    ),
  ]);

/** The run ends with switchovers: a node that joins has to let in the worker, each other node, and the clients of the primary. */
export async function hostRuleObstacles(
  cluster: ClusterSpec,
  primary: Member,
  spec: NodeSpec,
  { text, place, hasTls, replicator, subscribers = [] }: HostRules,
): Promise<Obstacle[]> {
  const worker = await workerAt(cluster, primary, spec);
  const mayLead = spec.promote !== 'never';
  const followers = await Promise.all(cluster.nodes.filter((n) => mayLead && n.id !== spec.id).map(at));
  const needed: Visitor[] = [
    worker,
    ...(await Promise.all((mayLead ? subscribers : []).map(at))).map((from) => ({ ...worker, from })),
    ...followers.map((from) => ({ user: replicator, database: 'replication', from, isEncrypted: hasTls })),
  ];
  const own = await at(spec);
  const clients = (mayLead ? await primary.on(clientRules) : [])
    .filter((rule) => rule.address !== own)
    .flatMap((rule) => {
      const from = rule.netmask === null ? rule.address : `${rule.address}/${bitsOf(rule.netmask)}`;
      const isEncrypted = rule.type === 'hostssl';
      return rule.database
        .filter((name) => name !== 'replication')
        .flatMap((name) => rule.users.map((role) => ({ database: name, user: role, from, isEncrypted })));
    });
  const refused = needed.filter((v) => letsIn(text, v) === false);
  const doubted = [
    ...needed.filter((v) => letsIn(text, v) === undefined),
    ...clients.filter((v) => letsIn(text, v) !== true),
  ];
  const both = {
    node: spec.id,
    remedy: `Add the missing entries to ${place}. End each entry with the authentication method that ${primary.node} uses, such as scram-sha-256.`,
  };
  if (refused.length > 0) {
    const message = `pg_hba.conf on ${spec.id} must allow connections from the worker and, after a promotion, from the other nodes, but has no entry for ${linesFor([...refused, ...doubted])}`;
    return [{ ...both, code: 'PG_JOINER_SETTINGS', message }];
  }
  if (doubted.length === 0) return [];
  const message = `could not find a pg_hba.conf entry on ${spec.id} for ${linesFor(doubted)} (this check does not resolve included files, group roles or host names)`;
  return [{ ...both, code: 'PG_HOST_RULES', message, acceptAs: 'host-rules' }];
}
