import { plural } from '../../../../core/format.js';
import {
  type ClusterSpec,
  type EffectContext,
  type FencedSwitchover,
  type Guard,
  type HostStatus,
  messageOf,
  nodeSpec,
  type NodeSpec,
  type NodeState,
  RollgateError,
} from '../../../../core/index.js';
import { connectedTo, leadsTo, parseConninfo, targetsOf } from '../../server/conninfo.js';
import { parseLsn, readTimeline, takesWrites } from '../../server/primary.js';
import { queryInTime } from '../../server/response-times.js';
import { readPidFile, whyNotOnHost } from '../../server/same-server.js';
import { isVirtualIp } from '../virtual-ip.js';
import type { ControlFile, SwitchoverDependencies } from './control-file.js';
import { describeControl, hostUnknown, readControl } from './control-file.js';
import { readResuming, readSignal } from './guard.js';

/** The shortest timeout of a status query, ms. Slow nodes get more: see {@link queryInTime}. */
const answerMs = 1000;
/** The same while writes are blocked, ms. */
const quickMs = 200;

export const look =
  (deps: SwitchoverDependencies): FencedSwitchover['look'] =>
  async (cluster, group, { quick, known = [] }, ctx) => {
    const nodes = cluster.nodes.filter((n) => n.group === group);
    const seen = await Promise.all(
      nodes.map(async (spec) => {
        const before = known.find((n) => n.node === spec.id);
        if (before?.kind === 'closed') return before;
        const asked = queryInTime(cluster, spec.id, quick ? quickMs : answerMs, () =>
          ask(deps, cluster, spec.id),
        );
        if (before?.kind === 'replica') {
          const answer = await asked;
          if (typeof answer !== 'string' && answer.replica)
            return { node: spec.id, answer, onHost: 'the host was not checked' };
        }
        const [answer, onHost] = await Promise.all([
          asked,
          lookAtHost(deps, cluster, spec, ctx).catch((error: unknown) => messageOf(error)),
        ]);
        // Another server may have taken the address of one that is stopped.
        const elsewhere =
          typeof answer === 'string' ? undefined : await whyNotOnHost(deps.host(spec), answer.pidFile, ctx);
        return { node: spec.id, answer: elsewhere ?? answer, onHost };
      }),
    );
    ctx.signal.throwIfAborted();
    const identities = seen.flatMap((s) =>
      'kind' in s || typeof s.onHost === 'string' ? [] : s.onHost.control.systemIdentifier,
    );
    const isMixed = new Set(identities).size > 1;
    const senderOf = (replica: string): string | undefined =>
      seen.find(
        (s) =>
          'answer' in s && typeof s.answer === 'object' && s.answer.standbys.includes(replica.toLowerCase()),
      )?.node;
    return seen.map((s) =>
      'kind' in s ? s : nodeStateOf(cluster, { ...s, ...(isMixed && { onHost: mixed }) }, senderOf),
    );
  };

const mixed = 'the data directories in the cluster file belong to different clusters';

function nodeStateOf(
  cluster: ClusterSpec,
  { node, answer, onHost }: { node: string; answer: Answer | string; onHost: OnHost | string },
  senderOf: (replica: string) => string | undefined,
): NodeState {
  const { guard, latest } = typeof onHost === 'string' ? {} : onHost;
  const who = { node, ...(guard && { guard }), ...(latest !== undefined && { latest }) };
  if (typeof answer !== 'string') {
    const { replica, timeline, replayed } = answer;
    if (!replica) return { ...who, kind: 'primary', epoch: timeline };
    const isIndirect = answer.sender && isVirtualIp(cluster, connectedTo(answer.sender, answer.conninfo));
    const upstream = isIndirect ? senderOf(node) : upstreamOf(cluster, node, answer);
    if (upstream === undefined && answer.sender !== null) {
      return {
        ...who,
        kind: 'unknown',
        reason: 'the node streams from a server that is not in the cluster file',
      };
    }
    return {
      ...who,
      kind: 'replica',
      ...(replayed !== null && { position: parseLsn(replayed) }),
      ...(upstream !== undefined && { upstream }),
    };
  }
  if (typeof onHost === 'string') return { ...who, kind: 'unknown', reason: `${answer}; ${onHost}` };
  return silent(who, answer, onHost);
}

interface OnHost {
  readonly status: HostStatus;
  readonly control: ControlFile;
  readonly standby: boolean;
  readonly guard?: Guard;
  readonly latest: number;
}

async function lookAtHost(
  { host: hostOf, launch }: SwitchoverDependencies,
  cluster: ClusterSpec,
  spec: NodeSpec,
  ctx: EffectContext,
): Promise<OnHost> {
  const host = hostOf(spec);
  const [status, control, signal, resuming] = await Promise.all([
    host.lifecycle.status(launch(cluster, spec.id), ctx),
    readControl(host, ctx),
    readSignal(host, ctx),
    readResuming(host, ctx),
  ]);
  // A promotion writes this file first: https://www.postgresql.org/docs/17/continuous-archiving.html#BACKUP-TIMELINES
  const next = (control.timeline + 1).toString(16).toUpperCase().padStart(8, '0');
  const isNoted = (await host.files.read(`pg_wal/${next}.history`, ctx)) !== undefined;
  const guard = signal.guard ?? resuming;
  return {
    status,
    control,
    standby: signal.standby,
    ...(guard && { guard }),
    latest: control.timeline + (isNoted ? 1 : 0),
  };
}

/** The state of a node by its data, because its server is silent. A promotion is there before the first write. */
function silent(
  who: Pick<NodeState, 'node' | 'guard' | 'latest'>,
  silence: string,
  { status, control, standby, guard }: OnHost,
): NodeState {
  const { timeline: epoch, end: position, cleanPrimary, inRecovery } = control;
  // Under the guard, a process that is still there is ending: it writes nothing after its shutdown checkpoint.
  if (cleanPrimary && (status.kind === 'stopped' || (standby && guard !== undefined))) {
    return { ...who, kind: 'closed', epoch, position, ours: guard !== undefined || isOurs(status) };
  }
  if (status.kind === 'stopped') {
    const was = inRecovery ? 'replica' : 'primary';
    // A promotion is in pg_control at once, but its timeline only with the next checkpoint, minutes later.
    const of = inRecovery ? epoch : (who.latest ?? epoch);
    return {
      ...who,
      kind: 'down',
      was,
      startsAs: standby ? 'replica' : 'primary',
      epoch: of,
      ours: status.ours,
    };
  }
  if (inRecovery) return { ...who, kind: 'replica' };
  if (standby && guard?.was === 'primary' && status.kind === 'running') return { ...who, kind: 'closing' };
  const process = status.kind === 'unknown' ? status.reason : `process ${status.pid} is running`;
  return {
    ...who,
    kind: 'unknown',
    reason: `${silence}; ${process} (pg_control: ${describeControl(control)})`,
  };
}

const isOurs = (status: HostStatus): boolean => status.kind === 'stopped' && status.ours;

interface Answer {
  readonly replica: boolean;
  readonly timeline: number;
  readonly replayed: string | null;
  readonly conninfo: string;
  readonly pidFile: string;
  /** The `application_name` of each WAL sender, in lower case. */
  readonly standbys: readonly string[];
  /** Whom a replica receives from. */
  readonly sender: { readonly host: string; readonly port: string } | null;
}

function ask({ sessions }: SwitchoverDependencies, cluster: ClusterSpec, node: string): Promise<Answer> {
  return sessions.on(cluster, node, async (client) => {
    const { rows } = await client.query<Answer>(
      `SELECT r.replica, pg_last_wal_replay_lsn()::text AS replayed, current_setting('primary_conninfo') AS conninfo,
              ${readPidFile} AS "pidFile", ARRAY(SELECT lower(application_name) FROM pg_stat_replication) AS standbys,
              (SELECT json_build_object('host', sender_host, 'port', sender_port::text)
                 FROM pg_stat_wal_receiver WHERE status = 'streaming') AS sender,
              CASE WHEN NOT r.replica
                   THEN ${readTimeline} ELSE 0 END AS timeline
         FROM (SELECT pg_is_in_recovery() AS replica) r`,
    );
    const [row] = rows;
    if (!row) throw new Error(`the status query on ${node} returned no rows`);
    return row;
  });
}

/** The node that a replica follows or, while it receives nothing, tries first; `undefined`: none of this cluster. */
function upstreamOf(cluster: ClusterSpec, node: string, { sender, conninfo }: Answer): string | undefined {
  const target = sender ? connectedTo(sender, conninfo) : targetsOf(parseConninfo(conninfo))[0];
  const from = nodeSpec(cluster, node);
  return target && cluster.nodes.find((n) => leadsTo(target, from, n))?.id;
}

/**
 * Is this node a primary? Asked of the server; of its control file when the server does not answer, because a
 * promotion is written there before the first write is taken.
 * @throws HOST_UNKNOWN when neither tells: such a node counts as neither
 */
async function isPrimary(
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  id: string,
  ctx: EffectContext,
): Promise<boolean> {
  const answer = await queryInTime(cluster, id, quickMs, () =>
    deps.sessions.on(cluster, id, async (client) => ({ primary: await takesWrites(client) })),
  );
  if (typeof answer !== 'string') return answer.primary;
  const spec = nodeSpec(cluster, id);
  const control = await readControl(deps.host(spec), ctx);
  if (control.inRecovery) return false;
  if ((await deps.host(spec).lifecycle.status(deps.launch(cluster, id), ctx)).kind === 'stopped')
    return false;
  throw hostUnknown(
    id,
    `the node may be a primary (pg_control: ${describeControl(control)}), but the status query failed: ${answer}`,
  );
}

/** @throws PRIMARY_MOVED when one of them is a primary, HOST_UNKNOWN when that cannot be learned */
export async function requireNoPrimary(
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  nodes: readonly string[],
  consequence: string,
  ctx: EffectContext,
): Promise<void> {
  const found = await Promise.all(
    nodes.map(async (id) => ((await isPrimary(deps, cluster, id, ctx)) ? [id] : [])),
  );
  const primaries = found.flat();
  if (primaries.length === 0) return;
  throw new RollgateError(
    'PRIMARY_MOVED',
    `${primaries.join(' and ')} ${plural(primaries.length, 'is now a primary', 'are now primaries')}`,
    consequence,
  );
}
