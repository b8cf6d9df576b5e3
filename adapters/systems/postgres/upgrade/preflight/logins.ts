import type { ClusterSpec, EffectContext, PreflightObstacle } from '../../../../../core/index.js';
import { hostUnreadable } from '../../../../../core/plan/refusals.js';
import type { Conninfo } from '../../server/conninfo.js';
import type { SwitchoverDependencies } from '../switchover/control-file.js';
import type { PreflightNode } from './node.js';
import { type LoginResult, type Psql, createPsql, type UntestedLogin } from './psql.js';
import { type LoginFailure, loginRemedy } from './remedy.js';

/** A promotion candidate, and a node that would have to start streaming from it. */
export interface ReplicationPair {
  readonly follower: PreflightNode;
  readonly candidate: PreflightNode;
}

export interface LoginTest extends ReplicationPair {
  readonly connection: {
    readonly conninfo: Conninfo;
    /**
     * Matches errors that only this test would get, because the cluster manager adds credentials to the real
     * connection.
     */
    readonly ignoredErrors?: RegExp;
  };
}

/**
 * Connects each follower to its candidates as it would after a promotion: from its own host, as the server's
 * system user, and with its own options. Only a real login is conclusive, because it depends on
 * `pg_hba.conf`, password files, certificates and name resolution.
 */
export async function checkLogins(
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  pairs: readonly ReplicationPair[],
  connect: (follower: PreflightNode, candidate: PreflightNode) => Promise<LoginTest['connection']>,
  ctx: EffectContext,
): Promise<readonly PreflightObstacle[]> {
  const followers = [...new Set(pairs.map((p) => p.follower))];
  const obstacles = followers.map(async (follower) => {
    const psql = await createPsql(deps, cluster, follower, ctx);
    const candidates = pairs.filter((p) => p.follower === follower).map((p) => p.candidate);
    const results = await Promise.all(
      candidates.map(async (candidate) => {
        const login = { follower, candidate, connection: await connect(follower, candidate) };
        return { login, problem: await testLogin(psql, login) };
      }),
    );
    const failed = results.flatMap(({ login, problem }) =>
      problem?.kind === 'failed' ? [loginObstacle(deps, cluster, login, problem)] : [],
    );
    const untried = results.flatMap(({ login, problem }) =>
      problem?.kind === 'untried' ? [{ ...problem, candidate: login.candidate.id }] : [],
    );
    return [...(await Promise.all(failed)), ...untestedObstacles(follower.id, untried)];
  });
  return (await Promise.all(obstacles)).flat();
}

/**
 * A physical replication connection accepts `IDENTIFY_SYSTEM` and `SHOW`.
 * https://www.postgresql.org/docs/17/protocol-replication.html
 */
const statements = ['IDENTIFY_SYSTEM', 'SHOW port', 'SHOW transaction_read_only'];

/**
 * Tests one login, and returns `undefined` if it found no problem. A failure is retried once, in case the
 * server was busy.
 */
async function testLogin(psql: Psql, login: LoginTest): Promise<LoginFailure | UntestedLogin | undefined> {
  const { conninfo, ignoredErrors } = login.connection;
  const first = await psql(conninfo, statements);
  const result = first.kind === 'ended' && first.code !== 0 ? await psql(conninfo, statements) : first;
  if (result.kind === 'untried') return result;
  if (result.code === 0) return detectWrongServer(result, login.candidate);
  return ignoredErrors?.test(result.message) === true
    ? undefined
    : { kind: 'failed', message: result.message };
}

/**
 * Detects a connection that reached the wrong server. All nodes share a system identifier, so the port and
 * role are compared too.
 */
function detectWrongServer({ stdout }: LoginResult, candidate: PreflightNode): LoginFailure | undefined {
  // The output has one line per statement. The first starts with the system identifier.
  const [system = '', port = '', readOnly = ''] = stdout.trim().split('\n');
  const identity = system.split('|')[0] ?? '';
  const failure = (message: string): LoginFailure => ({ kind: 'failed', message, elsewhere: true });
  if (identity !== candidate.identity) {
    return failure(
      `the connection reached a server with system identifier ${identity} (expected ${candidate.identity})`,
    );
  }
  if (port !== candidate.port)
    return failure(
      `the connection reached a server that listens on port ${port} (expected ${candidate.port})`,
    );
  if (candidate.isReplica === (readOnly === 'on')) return undefined;
  return failure(
    candidate.isReplica
      ? 'the connection reached the current primary instead'
      : 'the connection reached a replica instead',
  );
}

async function loginObstacle(
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  login: LoginTest,
  failure: LoginFailure,
): Promise<PreflightObstacle> {
  const [follower, candidate] = [login.follower.id, login.candidate.id];
  const { node, remedy } = await loginRemedy(deps.sessions, cluster, login, failure);
  return {
    code: 'REPLICATION_LOGIN',
    node,
    remedy,
    message: `${follower} could not open a replication connection to ${candidate}, which is required when ${candidate} is the primary: ${failure.message}`,
  };
}

function untestedObstacles(
  follower: string,
  untried: readonly (UntestedLogin & { readonly candidate: string })[],
): PreflightObstacle[] {
  const reasons = [...new Set(untried.map((u) => u.reason))];
  if (reasons.length === 0) return [];
  return [
    {
      code: 'REPLICATION_UNTRIED',
      ...(untried.some((u) => u.isHostError) && { cause: hostUnreadable }),
      node: follower,
      message: `could not test the replication connection from ${follower} to ${untried.map((u) => u.candidate).join(' and ')}: ${reasons.join('; ')}`,
      remedy: `Install psql in the same directory as the postgres binary on ${follower}.`,
      acceptAs: 'replication-untried',
    },
  ];
}
