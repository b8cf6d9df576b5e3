import type { ClusterSpec, EffectContext, Obstacle } from '../../../core/index.js';
import { RollgateError } from '../../../core/index.js';
import { parseConninfo } from '../server/conninfo.js';
import { clientsTurnedAway } from '../upgrade/preflight/client-rules.js';
import { type LogIn, tryLogIns } from '../upgrade/preflight/log-ins.js';
import { type Answering, askAll } from '../upgrade/preflight/node.js';
import { pairsOf } from '../upgrade/preflight/rehearse.js';
import { connectionTo } from '../upgrade/replica.js';
import type { SwitchoverDependencies } from '../upgrade/switchover/control-file.js';
import { tryAccess } from './access.js';
import type { PatroniClient } from './client.js';
import { readPatroni } from './facts.js';
import { hasTag } from './status.js';

/**
 * Whether Patroni does what it will be asked, and whether each member could follow each that may lead. Patroni writes the
 * connection anew, and into the member's password file one line for the leader of the moment. Who confirms commits is Patroni's
 * to choose.
 * https://github.com/patroni/patroni/blob/master/patroni/postgresql/config.py (primary_conninfo_params, write_pgpass)
 */
export async function rehearse(
  deps: SwitchoverDependencies & { readonly client: PatroniClient },
  cluster: ClusterSpec,
  heirs: readonly string[],
  ctx: EffectContext,
  staying: readonly string[] = [],
): Promise<readonly Obstacle[]> {
  const [{ nodes, silent }, facts] = await Promise.all([
    askAll(deps.sessions, cluster),
    readPatroni(deps.client, cluster),
  ]);
  const { shared } = facts;
  const members = typeof shared === 'string' ? [] : shared.cluster.members;
  const barred = members.filter((m) => hasTag(m, 'nofailover')).map((m) => m.name);
  const following = nodes.filter((n) => !staying.includes(n.id));
  const able = heirs.filter((id) => !barred.includes(id));

  const connect = async (follower: Answering, heir: Answering): Promise<LogIn['connection']> => {
    // A leader has no connection of its own: take that of another member.
    const like = [follower, heir, ...nodes].find((n) => n.conninfo !== '') ?? follower;
    const conninfo = parseConninfo(connectionTo(cluster, follower.id, heir.id, like.conninfo));
    const password = conninfo.get('password') ?? (await passwordOn(deps, like, ctx));
    if (password === undefined) return { conninfo, notOurs: /no password supplied/ };
    return {
      conninfo: new Map([...conninfo, ['password', password]]),
      // Where a member has its certificate and key is in its own configuration.
      ...(like !== follower && { notOurs: /certificate file|private key file/ }),
    };
  };
  const found = await Promise.all([
    tryAccess(deps, cluster, facts, ctx),
    clientsTurnedAway(deps.sessions, cluster, nodes, able),
    tryLogIns(deps, cluster, pairsOf(following, able), connect, ctx),
  ]);
  return [...silent, ...found.flat()];
}

/** The password of the role that replicas log in as: it is the same on all nodes. */
async function passwordOn(
  { host }: SwitchoverDependencies,
  { spec, conninfo }: Answering,
  ctx: EffectContext,
): Promise<string | undefined> {
  const options = parseConninfo(conninfo);
  const file = options.get('passfile');
  if (file === undefined) return undefined;
  try {
    const tool = { artifact: '', executable: 'cat', args: [file], timeoutMs: 10_000 };
    const { stdout } = await host(spec).exec.run(tool, ctx);
    return passwordOf(stdout, options.get('user') ?? '');
  } catch (error) {
    ctx.signal.throwIfAborted();
    if (error instanceof RollgateError) return undefined;
    throw error;
  }
}

/** https://www.postgresql.org/docs/17/libpq-pgpass.html */
export function passwordOf(text: string, user: string): string | undefined {
  const part = String.raw`((?:[^:\\\n]|\\.)*)`;
  const line = new RegExp(`^${part}:${part}:${part}:${part}:${part}$`, 'gm');
  const plain = (value: string): string => value.replace(/\\(.)/g, '$1');
  const found = [...text.matchAll(line)].find(([, , , , of = '']) => ['*', user].includes(plain(of)));
  return found?.[5] === undefined ? undefined : plain(found[5]);
}
