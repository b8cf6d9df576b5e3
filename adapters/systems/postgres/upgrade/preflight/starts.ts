import {
  type ClusterSpec,
  type EffectContext,
  messageOf,
  type NodeSpec,
  nodeSpec,
  type Obstacle,
  type PreflightScope,
  RollgateError,
} from '../../../../../core/index.js';
import { hostUnreadable } from '../../../../../core/plan/refusals.js';
import { loadScript } from '../../../../shell/load-script.js';
import { DataDirectory } from '../../../data-directory.js';
import { type ReplicaDependencies, findServerBinary } from '../replica.js';
import { firstColumn, queryNodes } from './query-nodes.js';

/**
 * Runs `postgres -C` on a temporary directory of links to the data. This loads the configuration and exits,
 * without affecting the running server.
 */
const tryStart = loadScript(import.meta.url, './try-start.sh');
const timeoutMs = 20_000;
/** These exit codes mean that the trial timed out (124), could not be set up (125), or was killed (137). */
const inconclusiveCodes = [124, 125, 137];

/**
 * Checks with a trial start that each running node could restart. Its settings, libraries and certificates
 * may have changed since it started, and the target version may lack a library that the current one has.
 */
export async function checkRestarts(
  deps: ReplicaDependencies,
  cluster: ClusterSpec,
  { nodes, versions }: PreflightScope,
  ctx: EffectContext,
): Promise<readonly Obstacle[]> {
  const obstacles = nodes.map(async (id) => {
    const spec = nodeSpec(cluster, id);
    // An empty path stands for the current binaries, which a version without its own directory replaces in
    // place.
    const targets = new Map(versions.map((v) => [cluster.artifacts[v]?.path ?? '', v]));
    if (targets.size === 0) targets.set('', '');
    const [rules, ...starts] = await Promise.all([
      checkHbaSyntax(deps, cluster, id),
      ...[...targets].map(([path, version]) => trialStart(deps, cluster, spec, { path, version }, ctx)),
    ]);
    return [...rules, ...starts.flat()];
  });
  return (await Promise.all(obstacles)).flat();
}

async function trialStart(
  deps: ReplicaDependencies,
  cluster: ClusterSpec,
  spec: NodeSpec,
  target: { readonly path: string; readonly version: string },
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const directory = DataDirectory.parse(spec.host);
  if (directory === undefined) return [];
  try {
    const { artifact, executable, args } = await findServerBinary(deps, cluster, spec.id, ctx);
    const current = artifact === '' ? executable : `${artifact}/${executable}`;
    const shellArgs = ['-c', tryStart, 'sh', directory, target.path, current, ...args];
    const tool = { artifact: '/bin', executable: 'sh', args: shellArgs, timeoutMs };
    const { code, stderr } = await deps.host(spec).exec.run(tool, ctx);
    if (code === 0) return [];
    const message = formatServerLog(stderr);
    const qualifier = target.path === '' ? 'again' : `on ${target.version}`;
    return [
      inconclusiveCodes.includes(code)
        ? untried(spec.id, message)
        : wouldNotStart(spec.id, qualifier, message),
    ];
  } catch (error) {
    ctx.signal.throwIfAborted();
    if (error instanceof RollgateError)
      return [{ ...untried(spec.id, messageOf(error)), cause: hostUnreadable }];
    throw error;
  }
}

/**
 * Joins the server's log lines without their prefixes, such as `2026-12-24 04:30:37.149 UTC [23277] FATAL:`.
 * All lines are kept, because an earlier `LOG` line often explains more than the last one.
 */
const formatServerLog = (stderr: string): string =>
  stderr
    .split('\n')
    .map((line) => line.replace(/^.*?\[\d+\] (?:[A-Z]+: *)?/, '').trim())
    .filter((line) => line !== '')
    .join('; ')
    .slice(0, 1000);

const wouldNotStart = (node: string, qualifier: string, reason: string): Obstacle => ({
  code: 'PG_WOULD_NOT_START',
  node,
  message: `${node} would fail to start ${qualifier}: ${reason}`,
  remedy: `Fix the startup error on ${node} before the server is restarted.`,
});

const untried = (node: string, reason: string): Obstacle => ({
  code: 'PG_START_UNTRIED',
  node,
  message: `could not verify that ${node} would restart: ${reason}`,
  remedy: `Allow the PostgreSQL system user to run commands and create a directory in /tmp on the host of ${node}.`,
  acceptAs: 'start-untried',
});

/** A running server keeps its previous rules, but cannot start with an invalid file. */
async function checkHbaSyntax(
  { sessions }: ReplicaDependencies,
  cluster: ClusterSpec,
  node: string,
): Promise<readonly Obstacle[]> {
  const statement = `SELECT format('line %s of pg_hba.conf: %s', line_number, error) FROM pg_hba_file_rules WHERE error IS NOT NULL`;
  const { results, unreachable } = await queryNodes(sessions, cluster, [node], firstColumn(statement));
  const errors = results.flatMap(([, lines]) => lines);
  return errors.length === 0 ? unreachable : [wouldNotStart(node, 'again', errors.join('; '))];
}
