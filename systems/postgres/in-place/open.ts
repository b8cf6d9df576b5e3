import type { InPlaceLayout } from '../../../core/ports/in-place.js';
import { waitUntil } from '../../../util/poll.js';
import { changeHost } from '../clone/host-context.js';
import { acceptsConnections } from '../clone/members.js';
import { serverOf } from '../server/primary.js';
import { convert, requireStreaming, startNewVersion } from './convert.js';
import { gateAdmitsReplicas, gateName } from './login-gate.js';
import { findPrimary } from './replication.js';
import { outOfOrder, requireState, scriptNamed, type Upgrade } from './state.js';
import { vetoTakeover } from './takeover.js';

const openScript = scriptNamed('open');

/** Whether starting the new version makes the only copy of the old data unusable. */
export const linksOnlyCopy = ({ mode, spare }: InPlaceLayout): boolean =>
  mode === 'link' && spare === undefined;

/** Records the decision for the new version, and makes its primary accept clients, also after a reboot. */
export async function open(upgrade: Upgrade): Promise<void> {
  const { deps, job, clusters, supervisor, ctx } = upgrade;
  const { layout } = job;
  const primary = await requireState(upgrade, layout.primary);
  if (primary.decision === 'rollback') throw outOfOrder('the upgrade has been rolled back');
  if (primary.resumed) return;
  if (!primary.verified) {
    if (!(primary.exposed && linksOnlyCopy(layout))) throw outOfOrder('the conversion is incomplete');
    await convert(upgrade);
  }
  const isRepeated = primary.decision === 'open';
  if (!isRepeated && !(await vetoTakeover(upgrade, primary)))
    throw outOfOrder('the upgrade has been rolled back');
  await changeHost(primary.hostCtx, 'open the new version', { script: openScript, args: [gateName] });

  // An operator may have promoted a replica since the first call.
  if (isRepeated && (await findPrimary(upgrade, layout.replicas)) !== undefined) return;
  const server = serverOf(deps.sessions, clusters.new, primary.id);
  if (isRepeated || supervisor.logsInAtStart || !(await acceptsConnections(server))) {
    await startNewVersion(upgrade, primary);
    await waitUntil(() => acceptsConnections(server), { timeoutMs: 10_000, pollMs: 10 }, ctx);
    await server.withClient((client) => client.query('SELECT'));
  }
  if (!supervisor.logsInAtStart && !gateAdmitsReplicas(parseInt(job.to, 10)))
    await requireStreaming(upgrade, primary);
}
