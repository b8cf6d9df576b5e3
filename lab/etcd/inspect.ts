import { z, type ZodType } from 'zod';
import { type ClusterSpec, known, messageOf, type NodeId, type Observed, unknown } from '../../core/index.js';
import { EtcdSettings } from '../../systems/etcd/settings.js';

/** An id has more digits than a number holds. */
const Id = z.string().default('0');

const Text = z.string().default('');

/** etcd writes 64-bit integers as strings and leaves out what is 0, false or empty. */
export const Int = z.coerce.number().default(0);

const Flag = z.boolean().default(false);

/** What one node of a sample cluster says when it is asked directly. */
type MemberFacts =
  | {
      readonly kind: 'answering';
      readonly node: NodeId;
      readonly version: string;
      readonly isLeader: boolean;
      readonly isLearner: boolean;
      readonly term: number;
      readonly clusterVersion: string;
      /** Unknown before 3.6; follows the cluster version with a delay. */
      readonly storageVersion: Observed<string>;
      /** Entries of the member list that this node has. */
      readonly members: number;
      readonly learners: number;
      /** Members that were added and have never joined. */
      readonly unstarted: number;
      readonly alarms: readonly string[];
      readonly downgrade: Observed<boolean>;
      /** Keys of rollgate's own that this node has. */
      readonly scratchKeys: number;
    }
  | { readonly kind: 'silent'; readonly node: NodeId; readonly reason: string };

/** A node that is stopped with SIGSTOP takes the connection and never answers. */
const timeoutMs = 2000;

/** Ask every node of the cluster file, all at once, without rollgate; nothing is changed. */
export function inspectMembers({
  cluster,
}: {
  readonly cluster: ClusterSpec;
}): Promise<readonly MemberFacts[]> {
  const settings = EtcdSettings.parse(cluster.settings);
  return Promise.all(
    cluster.nodes.map(async ({ id, address }): Promise<MemberFacts> => {
      try {
        return await inspect(id, address, settings);
      } catch (error) {
        return { kind: 'silent', node: id, reason: messageOf(error) };
      }
    }),
  );
}

async function inspect(node: NodeId, address: string, settings: EtcdSettings): Promise<MemberFacts> {
  const status = await statusOf(address, timeoutMs);
  const list = await membersAt(address, timeoutMs);
  const { version, isLeader, isLearner, term, clusterVersion, storageVersion } = status;
  return {
    kind: 'answering',
    node,
    version,
    isLeader,
    isLearner,
    term,
    clusterVersion,
    storageVersion:
      storageVersion === undefined
        ? unknown(`${version} told no storage version: before 3.6 none does, and later ones not at once`)
        : known(storageVersion),
    members: list.length,
    learners: list.filter((member) => member.isLearner).length,
    unstarted: list.filter((member) => member.name === '').length,
    alarms: status.errors.filter((said) => said.includes('alarm:')),
    downgrade: status.downgrade
      ? known(status.downgrade.enabled)
      : await downgradeByPeer(settings.peers[node]),
    scratchKeys: await countAt(address, settings.scratchPrefix, timeoutMs),
  };
}

/** 3.5 tells it to its peers alone, and only while there is quorum. */
async function downgradeByPeer(peer: string | undefined): Promise<Observed<boolean>> {
  if (peer === undefined) return unknown('the settings name no peer address of this node');
  try {
    const answer = await get(peer, '/downgrade/enabled', timeoutMs);
    return answer === 'true' || answer === 'false'
      ? known(answer === 'true')
      : unknown(`its peer address answered ${answer.slice(0, 100)}`);
  } catch (error) {
    return unknown(messageOf(error));
  }
}

/** What one member says of itself; `undefined` where its version does not say it. */
export interface EtcdStatus {
  readonly memberId: string;
  /** The id of the member that it takes for the leader; `0`: it knows of none. */
  readonly leaderId: string;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
  readonly term: number;
  readonly raftIndex: number;
  readonly appliedIndex: number;
  /** Of the server, e.g. `3.5.35`. */
  readonly version: string;
  /** What the cluster has agreed on, e.g. `3.5.0`; `not_decided` at first. */
  readonly clusterVersion: string;
  /** From 3.6 on. */
  readonly storageVersion: string | undefined;
  /** From 3.6 on. */
  readonly downgrade: { readonly enabled: boolean; readonly target: string } | undefined;
  /** Alarms, and that there is no leader, in etcd's words. */
  readonly errors: readonly string[];
}

export interface EtcdMember {
  readonly id: string;
  /** The node's id once the member has started; empty until then. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

const Status = z.looseObject({
  header: z.looseObject({ member_id: Id }),
  version: Text,
  leader: Id,
  raftIndex: Int,
  raftTerm: Int,
  raftAppliedIndex: Int,
  errors: z.array(z.string()).default([]),
  isLearner: Flag,
  storageVersion: z.string().optional(),
  downgradeInfo: z.looseObject({ enabled: Flag, targetVersion: Text }).optional(),
});
const Version = z.looseObject({ etcdcluster: z.string() });
const Members = z.looseObject({
  members: z.array(
    z.looseObject({
      ID: Id,
      name: Text,
      peerURLs: z.array(z.string()).default([]),
      clientURLs: z.array(z.string()).default([]),
      isLearner: Flag,
    }),
  ),
});
const Range = z.looseObject({ kvs: z.array(z.looseObject({ value: Text })).default([]), count: Int });
const Written = z.looseObject({ header: z.looseObject({ revision: Int }) });
const Health = z.looseObject({ health: z.string() });

export async function isHealthy(address: string): Promise<boolean> {
  return Health.parse(JSON.parse(await get(address, '/health'))).health === 'true';
}

export async function statusOf(address: string, timeoutMs?: number): Promise<EtcdStatus> {
  const said = await post(address, '/v3/maintenance/status', {}, Status, timeoutMs);
  const { etcdcluster } = Version.parse(JSON.parse(await get(address, '/version', timeoutMs)));
  const info = said.downgradeInfo;
  return {
    memberId: said.header.member_id,
    leaderId: said.leader,
    isLeader: said.leader === said.header.member_id,
    isLearner: said.isLearner,
    term: said.raftTerm,
    raftIndex: said.raftIndex,
    appliedIndex: said.raftAppliedIndex,
    version: said.version,
    clusterVersion: etcdcluster,
    storageVersion: said.storageVersion === '' ? undefined : said.storageVersion,
    downgrade: info && { enabled: info.enabled, target: info.targetVersion },
    errors: said.errors,
  };
}

/** The list as this member has it, without asking the others. */
export async function membersAt(address: string, timeoutMs?: number): Promise<readonly EtcdMember[]> {
  const { members } = await post(address, '/v3/cluster/member/list', {}, Members, timeoutMs);
  return members.map(({ ID, name, peerURLs, clientURLs, isLearner }) => ({
    id: ID,
    name,
    peerUrls: peerURLs,
    clientUrls: clientURLs,
    isLearner,
  }));
}

/** @returns the revision of the write */
export async function putAt(address: string, key: string, value: string): Promise<number> {
  const body = { key: encode(key), value: encode(value) };
  return (await post(address, '/v3/kv/put', body, Written)).header.revision;
}

/** @param local read what this member itself has, instead of asking the quorum */
export async function getAt(address: string, key: string, local: boolean): Promise<string | undefined> {
  const { kvs } = await post(address, '/v3/kv/range', { key: encode(key), serializable: local }, Range);
  return kvs[0] && decode(kvs[0].value);
}

/** How many keys below `prefix` this member itself has. */
async function countAt(address: string, prefix: string, timeoutMs?: number): Promise<number> {
  const end = Buffer.from(prefix);
  // The first key after all that begin with the prefix; a prefix here is plain text, which never ends in 0xff.
  end.writeUInt8(end.readUInt8(end.length - 1) + 1, end.length - 1);
  const body = {
    key: encode(prefix),
    range_end: end.toString('base64'),
    count_only: true,
    serializable: true,
  };
  return (await post(address, '/v3/kv/range', body, Range, timeoutMs)).count;
}

/**
 * etcd's JSON gateway by plain `fetch`: what a sample cluster says is read without the client that the product
 * uses, so that a fault of that client cannot hide itself. https://etcd.io/docs/v3.6/dev-guide/api_grpc_gateway/
 */

const encode = (text: string): string => Buffer.from(text).toString('base64');
const decode = (text: string): string => Buffer.from(text, 'base64').toString();

/** @throws Error naming the address, and what it answered if it did */
export async function post<T>(
  address: string,
  path: string,
  body: object,
  schema: ZodType<T>,
  timeoutMs = 5000,
): Promise<T> {
  const text = await read(address, path, { method: 'POST', body: JSON.stringify(body) }, timeoutMs);
  return schema.parse(JSON.parse(text));
}

/** @throws Error naming the address, and what it answered if it did */
const get = (address: string, path: string, timeoutMs = 5000): Promise<string> =>
  read(address, path, { method: 'GET' }, timeoutMs);

async function read(
  address: string,
  path: string,
  init: { method: 'GET' | 'POST'; body?: string },
  timeoutMs: number,
): Promise<string> {
  const url = `http://${address}${path}`;
  let answer: Response;
  let text: string;
  try {
    answer = await fetch(url, { ...init, signal: AbortSignal.timeout(timeoutMs) });
    text = await answer.text();
  } catch (error) {
    throw new Error(`${url} did not answer: ${reasonOf(error)}`, { cause: error });
  }
  if (!answer.ok) throw new Error(`${url} answered ${answer.status}: ${text.slice(0, 300)}`);
  return text;
}

/** `fetch` says "fetch failed" of everything, and what failed in its cause. */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? `${error.message}, ${error.cause.message}` : error.message;
}
