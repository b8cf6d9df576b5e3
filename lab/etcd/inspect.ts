import { z, type ZodType } from 'zod';
import { type ClusterSpec, known, messageOf, type NodeId, type Observed, unknown } from '../../core/index.js';
import { EtcdSettings } from '../../adapters/systems/etcd/settings.js';

/*
 * A minimal etcd client with which tests verify a cluster. It calls the JSON gateway with `fetch` instead of
 * using rollgate's client, so that a bug in that client cannot hide itself. See
 * https://etcd.io/docs/v3.6/dev-guide/api_grpc_gateway/.
 */

/** IDs remain strings because they exceed the precision of a number. */
const Id = z.string().default('0');

const Text = z.string().default('');

/** etcd encodes 64-bit integers as strings and omits fields that are 0, false or empty. */
export const Int = z.coerce.number().default(0);

const Flag = z.boolean().default(false);

/** The state that a node reports (`answering`), or the reason why it is unreachable (`silent`). */
type MemberFacts =
  | {
      readonly kind: 'answering';
      readonly node: NodeId;
      readonly version: string;
      readonly isLeader: boolean;
      readonly isLearner: boolean;
      readonly term: number;
      readonly clusterVersion: string;
      /** The storage version is unknown before 3.6, and lags behind the cluster version. */
      readonly storageVersion: Observed<string>;
      /** The length of this node's member list. */
      readonly members: number;
      readonly learners: number;
      /** Members that were added and have never joined. */
      readonly unstarted: number;
      readonly alarms: readonly string[];
      readonly downgrade: Observed<boolean>;
      /** The number of rollgate's temporary keys on this node. */
      readonly scratchKeys: number;
    }
  | { readonly kind: 'silent'; readonly node: NodeId; readonly reason: string };

/** A node that was stopped with SIGSTOP accepts connections but never responds. */
const timeoutMs = 2000;

/** Queries all nodes of the cluster file concurrently. Changes nothing. */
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
        ? unknown(`${version} reported no storage version (it is available since 3.6, shortly after startup)`)
        : known(storageVersion),
    members: list.length,
    learners: list.filter((member) => member.isLearner).length,
    unstarted: list.filter((member) => member.name === '').length,
    alarms: status.errors.filter((message) => message.includes('alarm:')),
    downgrade: status.downgrade
      ? known(status.downgrade.enabled)
      : await downgradeByPeer(settings.peers[node]),
    scratchKeys: await countAt(address, settings.scratchPrefix, timeoutMs),
  };
}

/** etcd 3.5 reports the downgrade status only on its peer port, and only while it has quorum. */
async function downgradeByPeer(peer: string | undefined): Promise<Observed<boolean>> {
  if (peer === undefined) return unknown('settings.peers has no entry for this node');
  try {
    const response = await get(peer, '/downgrade/enabled', timeoutMs);
    return response === 'true' || response === 'false'
      ? known(response === 'true')
      : unknown(`the peer endpoint returned ${response.slice(0, 100)}`);
  } catch (error) {
    return unknown(messageOf(error));
  }
}

/** The status of one member. A field is `undefined` if the member's version does not report it. */
export interface EtcdStatus {
  readonly memberId: string;
  /** The leader's member ID, or `0` if this member knows no leader. */
  readonly leaderId: string;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
  readonly term: number;
  readonly raftIndex: number;
  readonly appliedIndex: number;
  /** The server version, such as `3.5.35`. */
  readonly version: string;
  /** The cluster version, such as `3.5.0`. It is initially `not_decided`. */
  readonly clusterVersion: string;
  /** Available since 3.6. */
  readonly storageVersion: string | undefined;
  /** Available since 3.6. */
  readonly downgrade: { readonly enabled: boolean; readonly target: string } | undefined;
  /** etcd's messages about alarms or a missing leader. */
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
const PutResponse = z.looseObject({ header: z.looseObject({ revision: Int }) });
const Health = z.looseObject({ health: z.string() });

export async function isHealthy(address: string): Promise<boolean> {
  return Health.parse(JSON.parse(await get(address, '/health'))).health === 'true';
}

export async function statusOf(address: string, timeoutMs?: number): Promise<EtcdStatus> {
  const status = await post(address, '/v3/maintenance/status', {}, Status, timeoutMs);
  const { etcdcluster } = Version.parse(JSON.parse(await get(address, '/version', timeoutMs)));
  const info = status.downgradeInfo;
  return {
    memberId: status.header.member_id,
    leaderId: status.leader,
    isLeader: status.leader === status.header.member_id,
    isLearner: status.isLearner,
    term: status.raftTerm,
    raftIndex: status.raftIndex,
    appliedIndex: status.raftAppliedIndex,
    version: status.version,
    clusterVersion: etcdcluster,
    storageVersion: status.storageVersion === '' ? undefined : status.storageVersion,
    downgrade: info && { enabled: info.enabled, target: info.targetVersion },
    errors: status.errors,
  };
}

/** Returns the member's local copy of the member list. */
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
  return (await post(address, '/v3/kv/put', body, PutResponse)).header.revision;
}

/** @param local uses a serializable (local) read instead of a linearizable one */
export async function getAt(address: string, key: string, local: boolean): Promise<string | undefined> {
  const { kvs } = await post(address, '/v3/kv/range', { key: encode(key), serializable: local }, Range);
  return kvs[0] && decode(kvs[0].value);
}

/** Counts the keys with `prefix` in the member's local data. */
async function countAt(address: string, prefix: string, timeoutMs?: number): Promise<number> {
  const end = Buffer.from(prefix);
  // Increment the last byte to get the range end. Prefixes are text, so that byte is never 0xff.
  end.writeUInt8(end.readUInt8(end.length - 1) + 1, end.length - 1);
  const body = {
    key: encode(prefix),
    range_end: end.toString('base64'),
    count_only: true,
    serializable: true,
  };
  return (await post(address, '/v3/kv/range', body, Range, timeoutMs)).count;
}

const encode = (text: string): string => Buffer.from(text).toString('base64');
const decode = (text: string): string => Buffer.from(text, 'base64').toString();

/** @throws Error with the URL and the response, if any */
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

/** @throws Error with the URL and the response, if any */
const get = (address: string, path: string, timeoutMs = 5000): Promise<string> =>
  read(address, path, { method: 'GET' }, timeoutMs);

async function read(
  address: string,
  path: string,
  init: { method: 'GET' | 'POST'; body?: string },
  timeoutMs: number,
): Promise<string> {
  const url = `http://${address}${path}`;
  let response: Response;
  let text: string;
  try {
    response = await fetch(url, { ...init, signal: AbortSignal.timeout(timeoutMs) });
    text = await response.text();
  } catch (error) {
    throw new Error(`${url} did not respond: ${describeFetchError(error)}`, { cause: error });
  }
  if (!response.ok) throw new Error(`${url} returned ${response.status}: ${text.slice(0, 300)}`);
  return text;
}

/** Appends the cause, because `fetch` reports every error as "fetch failed". */
function describeFetchError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? `${error.message}, ${error.cause.message}` : error.message;
}
