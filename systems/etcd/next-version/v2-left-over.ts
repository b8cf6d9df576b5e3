import { dirname } from 'node:path';
import type { ClusterSpec, EffectContext, NodeHost, Obstacle } from '../../../core/index.js';
import { messageOf } from '../../../core/index.js';
import { hostUnreadable } from '../../../core/plan/refusals.js';
import { compareVersions } from '../../../core/plan/version-path.js';
import { DataDirectory } from '../../data-directory.js';
import { logOf, processOf, textOf } from '../process.js';
import { seriesOf } from '../status.js';

/** What the check of these finds is all that keeps 3.6 from starting: https://github.com/etcd-io/etcd/pull/21889 */
const checksLog = '3.5.32';
const found = /detected custom.*content/;

/** Tried: the etcd of 3.6 starts afterwards. Keys that are left go into every later snapshot, also with the API off. */
export const clearV2 =
  'While the v2 API is enabled, delete all v2 keys (curl -X DELETE "MEMBER/v2/keys/NAME?recursive=true"). Restart the members one at a time with --snapshot-count=1 and without --enable-v2, and write any key to trigger a snapshot. Then restart them with the original snapshot count. See "V2 Store" in https://etcd.io/docs/v3.6/upgrades/upgrade_3_6/.';

/**
 * What the v2 API has left in the data of a member of 3.5, which 3.6 does not start with. The API need not be on any more, and
 * one `GET /health` under it was enough. Only reads, beside the member.
 */
export async function v2LeftOver(
  host: NodeHost,
  cluster: ClusterSpec,
  version: string,
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const dataDir = DataDirectory.parse(host.node.host);
  const declared = declaredIn(cluster);
  const isOwnFit = compareVersions(version, checksLog) >= 0;
  // One that is older goes to a later 3.5 first, and is looked at then.
  if (dataDir === undefined || (declared === undefined && !isOwnFit)) return [];
  const { id } = host.node;
  const remedy = `Run "etcdutl check v2store --data-dir ${dataDir}" manually on the host.`;
  try {
    const artifact = isOwnFit ? await placeOf(host, cluster, declared, ctx) : declared;
    if (artifact === undefined) {
      const why = "etcdutl was not found next to the etcd binary or on the host's PATH";
      const there = `Install etcdutl ${version} in the same directory as the etcd binary.`;
      return [unchecked(id, why, there)];
    }
    const log = await logOf(host, cluster, ctx).catch(() => undefined);
    const args = [
      'check',
      'v2store',
      `--data-dir=${dataDir}`,
      ...(log === undefined ? [] : [`--wal-dir=${log}`]),
    ];
    const { code, stdout, stderr } = await host.exec.run(
      { artifact, executable: 'etcdutl', args, timeoutMs: 300_000 },
      ctx,
    );
    if (code === 0) return [];
    const said = `${stdout}\n${stderr}`.trim();
    const custom = found.exec(said)?.[0];
    if (custom === undefined) return [unchecked(id, said.slice(-500), remedy)];
    return [
      {
        code: 'V2_LEFT_OVER',
        node: id,
        message: `${id} still stores v2 API data (${custom}), which prevents etcd 3.6 from starting`,
        remedy: clearV2,
      },
    ];
  } catch (error) {
    ctx.signal.throwIfAborted();
    return [{ ...unchecked(id, messageOf(error), remedy), cause: hostUnreadable }];
  }
}

const unchecked = (node: string, why: string, remedy: string): Obstacle => ({
  code: 'V2_UNCHECKED',
  node,
  message: `could not check ${node} for v2 API data, which would prevent etcd 3.6 from starting: ${why}`,
  remedy,
  acceptAs: 'v2-unchecked',
});

/** The directory of a declared release whose etcdutl finds it. */
const declaredIn = ({ artifacts }: ClusterSpec): string | undefined =>
  Object.entries(artifacts)
    .filter(([version]) => seriesOf(version) === '3.5' && compareVersions(version, checksLog) >= 0)
    .flatMap(([, { path }]) => path ?? [])[0];

const find = 'exe=$(readlink "/proc/$1/exe"); PATH="${exe%/*}:${2:+$2:}$PATH"; command -v etcdutl || true';

/** The directory of the etcdutl beside the program that runs, else of a declared one, else of one on the PATH. */
async function placeOf(
  host: NodeHost,
  cluster: ClusterSpec,
  declared = '',
  ctx: EffectContext,
): Promise<string | undefined> {
  const { pid } = await processOf(host, cluster, ctx);
  const found = (await textOf(host, ['sh', '-c', find, 'sh', String(pid), declared], ctx)).trim();
  return found === '' ? undefined : dirname(found);
}
