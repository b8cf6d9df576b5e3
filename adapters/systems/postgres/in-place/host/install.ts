import { type EffectContext, RollgateError } from '../../../../../core/index.js';
import type { InPlaceJob } from '../../../../../core/ports/in-place.js';
import { loadScript } from '../../../../shell/load-script.js';
import { changeHost, runChecked } from '../../clone/host-context.js';
import { allFinished } from '../state.js';
import { layoutObstacles } from './check.js';
import { checkConfiguration } from './configuration.js';
import type { HostDeps } from './definition.js';
import { bindNode, type BoundNode, configDirs, describeNode, readRecord } from './locate.js';
import { isAcknowledged } from '../../../../../core/risks.js';

const moveDefaultScript = loadScript(import.meta.url, './move-default-cluster.sh');
const recordScript = loadScript(import.meta.url, './record.sh');

/** Installs the same release of the new version on every host, and checks that it accepts the configuration. */
export async function installNewVersion(
  deps: HostDeps,
  request: Omit<InPlaceJob, 'layout'>,
  ctx: EffectContext,
): Promise<void> {
  const { nodes } = request.cluster;
  const versions = await allFinished(
    nodes.map(({ id }) => installOn(bindNode(deps, request, id, ctx), request.accept ?? [])),
  );
  if (versions.every((version) => version === versions[0] && version.split('.')[0] === request.to)) return;
  throw new RollgateError(
    'HOST_INSTALL_FAILED',
    `the hosts must have the same release of PostgreSQL ${request.to}, but ${nodes.map(({ id }, i) => `${id} has ${versions[i] ?? ''}`).join(', ')}`,
    'Install the same release on all hosts and retry, or declare the release in spec.artifacts and start a new run.',
  );
}

/** Returns the version of the new binaries. */
async function installOn(bound: BoundNode, accepted: readonly string[]): Promise<string> {
  const { old, change, stateDir } = bound;
  let record = await readRecord(bound);
  if (record?.runId !== old.ctx.runId) {
    if (old.host.has('majors')) await old.host.majors.install(change, old.ctx);
    record = await describeNode(bound);
    const obstacles = await layoutObstacles({ ...bound, ...record });
    // The empty cluster may have been created after the plan.
    const blocker = obstacles.find(({ acceptAs }) => !isAcknowledged(acceptAs, accepted));
    if (blocker) throw new RollgateError('HOST_INSTALL_FAILED', blocker.message, blocker.remedy);
    if (obstacles.length > 0) {
      const args = [configDirs(record)[1], change.to];
      await changeHost(old, 'move the empty cluster aside', { script: moveDefaultScript, args });
    }
    await changeHost(old, 'record the paths of the upgrade', {
      script: recordScript,
      args: [stateDir, JSON.stringify(record), record.paths.stagedData],
    });
  }
  const output = await runChecked(old, 'run the new binaries', {
    script: '"$1/pg_upgrade" --version >/dev/null && "$1/postgres" --version',
    args: [record.paths.newBin],
  });
  await checkConfiguration({ ...bound, ...record });
  return /\d+(\.\d+)?/.exec(output)?.[0] ?? output;
}
