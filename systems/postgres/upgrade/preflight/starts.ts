import {
  type ClusterSpec,
  type EffectContext,
  messageOf,
  type NodeSpec,
  nodeSpec,
  type Obstacle,
  type Rehearsed,
  RollgateError,
} from '../../../../core/index.js';
import { hostUnreadable } from '../../../../core/plan/refusals.js';
import { program } from '../../../../shell/load-script.js';
import { DataDirectory } from '../../../data-directory.js';
import { type ReplicaDependencies, serverProgram } from '../replica.js';
import { firstColumn, toldBy } from './told.js';

const tryStart = program(import.meta.url, './try-start.sh');
const timeoutMs = 20_000;
/** Exit codes of `timeout`, and of the script where it could try nothing. */
const notTried = [124, 125, 137];

/**
 * Whether each node would come up again. Its server has read settings, libraries and certificates when it was started, and none of
 * them is looked at since; the version that is to come may lack a library that the present one has.
 */
export async function tryStarts(
  deps: ReplicaDependencies,
  cluster: ClusterSpec,
  { nodes, versions }: Rehearsed,
  ctx: EffectContext,
): Promise<readonly Obstacle[]> {
  const found = nodes.map(async (id) => {
    const spec = nodeSpec(cluster, id);
    // A version without a directory of its own takes the place of the present one.
    const targets = new Map(versions.map((v) => [cluster.artifacts[v]?.path ?? '', v]));
    if (targets.size === 0) targets.set('', '');
    const [rules, ...starts] = await Promise.all([
      brokenRules(deps, cluster, id),
      ...[...targets].map(([path, version]) => start(deps, cluster, spec, { path, version }, ctx)),
    ]);
    return [...rules, ...starts.flat()];
  });
  return (await Promise.all(found)).flat();
}

async function start(
  deps: ReplicaDependencies,
  cluster: ClusterSpec,
  spec: NodeSpec,
  target: { readonly path: string; readonly version: string },
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const directory = DataDirectory.parse(spec.host);
  if (directory === undefined) return [];
  try {
    const { artifact, executable, args } = await serverProgram(deps, cluster, spec.id, ctx);
    const present = artifact === '' ? executable : `${artifact}/${executable}`;
    const words = ['-c', tryStart, 'sh', directory, target.path, present, ...args];
    const tool = { artifact: '/bin', executable: 'sh', args: words, timeoutMs };
    const { code, stderr } = await deps.host(spec).exec.run(tool, ctx);
    if (code === 0) return [];
    const said = wordsOf(stderr);
    const on = target.path === '' ? 'again' : `on ${target.version}`;
    return [notTried.includes(code) ? untried(spec.id, said) : wouldNotStart(spec.id, on, said)];
  } catch (error) {
    ctx.signal.throwIfAborted();
    if (error instanceof RollgateError)
      return [{ ...untried(spec.id, messageOf(error)), cause: hostUnreadable }];
    throw error;
  }
}

/** `2026-12-24 04:30:37.149 UTC [23277] FATAL:  could not access file "x"` → its words; a line of `LOG` says more than the last */
const wordsOf = (stderr: string): string =>
  stderr
    .split('\n')
    .map((line) => line.replace(/^.*?\[\d+\] (?:[A-Z]+: *)?/, '').trim())
    .filter((line) => line !== '')
    .join('; ')
    .slice(0, 1000);

const wouldNotStart = (node: string, on: string, why: string): Obstacle => ({
  code: 'PG_WOULD_NOT_START',
  node,
  message: `${node} is running, but would fail to start ${on}: ${why}`,
  remedy: `Fix the startup error on ${node} before the server is restarted.`,
});

const untried = (node: string, why: string): Obstacle => ({
  code: 'PG_START_UNTRIED',
  node,
  message: `could not verify that ${node} would restart: ${why}`,
  remedy: `Allow the PostgreSQL system user to run commands and create a directory in /tmp on the host of ${node}.`,
  acceptAs: 'start-untried',
});

/** A server goes on with the rules that it has, and does not start with a file that it cannot read. */
async function brokenRules(
  { sessions }: ReplicaDependencies,
  cluster: ClusterSpec,
  node: string,
): Promise<readonly Obstacle[]> {
  const statement = `SELECT format('line %s of pg_hba.conf: %s', line_number, error) FROM pg_hba_file_rules WHERE error IS NOT NULL`;
  const { told, silent } = await toldBy(sessions, cluster, [node], firstColumn(statement));
  const wrong = told.flatMap(([, lines]) => lines);
  return wrong.length === 0 ? silent : [wouldNotStart(node, 'again', wrong.join('; '))];
}
