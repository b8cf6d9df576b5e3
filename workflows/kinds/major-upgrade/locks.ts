import { patched } from '@temporalio/workflow';
import { act } from '../../engine/activities.js';
import { addEvent } from '../../engine/record.js';
import { pushUndo } from '../../engine/saga.js';
import { type MigrationRun, migrationParts } from './migration-run.js';

/*
 * A major upgrade locks the nodes of both clusters against concurrent runs. It may have only SQL access, so
 * an inaccessible host is reported and skipped. One locked node is enough to exclude a run that locks them
 * all.
 */

export async function lockClusters(run: MigrationRun): Promise<void> {
  if (!patched('migration-locks-nodes')) return;
  pushUndo(run, { id: 'cluster-locks', kind: 'unlock-clusters' });
  await onBothClusters(run, 'holdData', 'Lock');
}

/** The next run on a cluster takes over any lock that remains. */
export const unlockClusters = (run: MigrationRun): Promise<void> =>
  onBothClusters(run, 'releaseData', 'Unlock');

async function onBothClusters(
  run: MigrationRun,
  activity: 'holdData' | 'releaseData',
  verb: string,
): Promise<void> {
  const { source, destination } = migrationParts(run).pair;
  for (const cluster of [source, destination]) {
    const input = { ...run.target, cluster, accessibleOnly: true } as const;
    const skipped = await act(activity, `${verb} the nodes of ${cluster.name}`, input);
    for (const { node, reason } of skipped ?? [])
      addEvent(
        run,
        'step',
        `Could not ${verb.toLowerCase()} ${node}, because its host is not accessible: ${reason}`,
        node,
      );
  }
}
