import { type MaintenanceSpec, maintenanceDocument } from '../../../core/kinds/maintenance/spec.js';
import type { Invocation } from '../../cli/cli.js';
import { documentFromFlags } from '../../cli/document-from-flags.js';
import { confirmAndLaunch, type ConfirmOptions, loadCluster } from '../../cli/launch.js';

type Options = ConfirmOptions & Partial<Pick<MaintenanceSpec, 'task' | 'ifPending' | 'switchBack' | 'nodes'>>;

export const maintain =
  (name: string) =>
  async (invocation: Invocation, file: string, options: Options): Promise<number> => {
    const cluster = await loadCluster(invocation, file, 'Maintenance');
    const { task, ifPending, switchBack, nodes } = options;
    const fields = { name, task, ifPending, switchBack, nodes };
    const maintenance = documentFromFlags(maintenanceDocument, cluster, fields, options);
    return confirmAndLaunch(invocation, { cluster, maintenance }, 'Apply this plan?', options);
  };
