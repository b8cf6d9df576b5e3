import type { ClusterSpec, EffectContext, RehearsalObstacle } from '../../../../core/index.js';
import { hostUnreadable } from '../../../../core/plan/refusals.js';
import type { Conninfo } from '../../server/conninfo.js';
import type { SwitchoverDependencies } from '../switchover/control-file.js';
import type { Answering } from './node.js';
import { type LogInResult, type Psql, psqlOf, type Untried } from './psql.js';
import { type Failure, remedyOf } from './remedy.js';

/** A node that would have to follow another one, and does not now. */
export interface Pair {
  readonly follower: Answering;
  readonly heir: Answering;
}

export interface LogIn extends Pair {
  readonly connection: {
    readonly conninfo: Conninfo;
    /** Words of a failure that only our try has: whoever writes the follower's connection knows more. */
    readonly notOurs?: RegExp;
  };
}

/**
 * Each follower logs in on each heir as it would after the promotion: with its own options, as its server's user and from its
 * own machine. Nothing but this says that it can: rules, password files, certificates and names are read anew each time.
 */
export async function tryLogIns(
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  pairs: readonly Pair[],
  connect: (follower: Answering, heir: Answering) => Promise<LogIn['connection']>,
  ctx: EffectContext,
): Promise<readonly RehearsalObstacle[]> {
  const followers = [...new Set(pairs.map((p) => p.follower))];
  const found = followers.map(async (follower) => {
    const psql = await psqlOf(deps, cluster, follower, ctx);
    const heirs = pairs.filter((p) => p.follower === follower).map((p) => p.heir);
    const results = await Promise.all(
      heirs.map(async (heir) => {
        const logIn = { follower, heir, connection: await connect(follower, heir) };
        return { logIn, seen: await look(psql, logIn) };
      }),
    );
    const failed = results.flatMap(({ logIn, seen }) =>
      seen?.kind === 'failed' ? [obstacleOf(deps, cluster, logIn, seen)] : [],
    );
    const untried = results.flatMap(({ logIn, seen }) =>
      seen?.kind === 'untried' ? [{ ...seen, heir: logIn.heir.id }] : [],
    );
    return [...(await Promise.all(failed)), ...untriedOf(follower.id, untried)];
  });
  return (await Promise.all(found)).flat();
}

/** Physical replication knows these two statements: https://www.postgresql.org/docs/17/protocol-replication.html */
const statements = ['IDENTIFY_SYSTEM', 'SHOW port', 'SHOW transaction_read_only'];

/** A log-in that fails is tried once more: a server may have been busy. */
async function look(psql: Psql, logIn: LogIn): Promise<Failure | Untried | undefined> {
  const { conninfo, notOurs } = logIn.connection;
  const first = await psql(conninfo, statements);
  const result = first.kind === 'ended' && first.code !== 0 ? await psql(conninfo, statements) : first;
  if (result.kind === 'untried') return result;
  if (result.code === 0) return elsewhere(result, logIn.heir);
  return notOurs?.test(result.words) === true ? undefined : { kind: 'failed', words: result.words };
}

/** All nodes have the same identity, so a name that leads to the wrong one shows by its port, or by taking writes. */
function elsewhere({ stdout }: LogInResult, heir: Answering): Failure | undefined {
  const [system = '', port = '', readOnly = ''] = stdout.trim().split('\n');
  const identity = system.split('|')[0] ?? '';
  const failure = (words: string): Failure => ({ kind: 'failed', words, elsewhere: true });
  if (identity !== heir.identity) {
    return failure(
      `the connection reached a server with system identifier ${identity} (expected ${heir.identity})`,
    );
  }
  if (port !== heir.port)
    return failure(`the connection reached a server that listens on port ${port} (expected ${heir.port})`);
  if (heir.isReplica === (readOnly === 'on')) return undefined;
  return failure(
    heir.isReplica
      ? 'the connection reached the current primary instead'
      : 'the connection reached a replica instead',
  );
}

async function obstacleOf(
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  logIn: LogIn,
  failure: Failure,
): Promise<RehearsalObstacle> {
  const [follower, heir] = [logIn.follower.id, logIn.heir.id];
  const { node, remedy } = await remedyOf(deps.sessions, cluster, logIn, failure);
  return {
    code: 'REPLICATION_LOGIN',
    node,
    remedy,
    message: `${follower} could not open a replication connection to ${heir}, which is required when ${heir} is the primary: ${failure.words}`,
  };
}

function untriedOf(
  follower: string,
  untried: readonly (Untried & { readonly heir: string })[],
): RehearsalObstacle[] {
  const reasons = [...new Set(untried.map((u) => u.why))];
  if (reasons.length === 0) return [];
  return [
    {
      code: 'REPLICATION_UNTRIED',
      ...(untried.some((u) => u.isHostError) && { cause: hostUnreadable }),
      node: follower,
      message: `could not test the replication connection from ${follower} to ${untried.map((u) => u.heir).join(' and ')}: ${reasons.join('; ')}`,
      remedy: `Install psql in the same directory as the postgres binary on ${follower}.`,
      acceptAs: 'replication-untried',
    },
  ];
}
