import { describeMaintenance } from '../kinds/maintenance/kind.js';
import type { ReleaseTrainSpec } from './spec.js';

/* Describes what a release train does to each cluster: an upgrade (`to`) or a restart or task (`maintenance`). */

interface Operation {
  readonly to: string;
  readonly maintenance?: { readonly task?: string; readonly ifPending: boolean };
}

/** Returns the target version, or the name of the maintenance. Runs and approvals store this value. */
export const trainTarget = ({ to, maintenance }: Operation): string =>
  maintenance ? `${describeMaintenance(maintenance)}${maintenance.ifPending ? ' if pending' : ''}` : to;

export const runSettingsOf = ({ maintenance, upgrade }: ReleaseTrainSpec) => maintenance ?? upgrade;

/** Returns the words for the operation in messages. `noun` is also the key of its settings. */
export const wordsOf = ({ to, maintenance }: Operation) =>
  maintenance
    ? { noun: 'maintenance', doing: 'maintaining', done: 'maintained', reached: 'maintained' }
    : { noun: 'upgrade', doing: 'upgrading', done: 'upgraded', reached: `on ${to}` };

/** Returns a phrase such as `upgrade 3 clusters to 17.10` or `run task patch on 3 clusters`. */
export function describeGoal({ to, maintenance }: Operation, clusters: string): string {
  if (!maintenance) return `upgrade ${clusters} to ${to}`;
  const { task, ifPending } = maintenance;
  return `${task === undefined ? 'restart' : `run task ${task} on`} ${clusters}${ifPending ? ' where a restart is pending' : ''}`;
}

/** Returns the table cell for a cluster that runs the versions in `from`. */
export const describeVersions = ({ to, maintenance }: Operation, from: string): string =>
  maintenance ? 'unchanged' : `${from} → ${to}`;
