import { MaintenanceSpec } from '../../../core/kinds/maintenance/spec.js';
import { onMachine } from '../../machines/machine.js';
import { withTasks } from '../../machines/maintenance.js';
import { createMachineCluster, type MachineCluster } from '../../machines/postgres-cluster.js';
import { runOn } from '../run.js';
import { crashScenario, type CrashScenario } from './scenario.js';

const machines = [1, 2, 3];
const log = '/var/log/lab-task';
const logBoots = `rm -f ${log}; printf '#!/bin/sh\\necho boot >>${log}\\n' >/etc/rc.local; chmod 755 /etc/rc.local`;
const command = ['sh', '-c', `echo "$ROLLGATE_NODE:$(pgrep -cx postgres)" >>${log}`];

/** Returns the crash scenario (see `scenario.ts`) for a maintenance task on the test machines. */
export const maintenanceCrashes = (): Record<string, CrashScenario> => ({
  'maintenance-task': crashScenario<MachineCluster>(
    {
      title: 'a task runs a command and reboots each host once',
      activities: ['vacateHost', 'runTaskJob', 'rebootHost', 'reclaimHost'],
      outcome: 'completed',
    },
    {
      run: (steps) =>
        runOn(
          {
            make: createMachineCluster,
            start: (client, cluster) =>
              client.startMaintenance({
                cluster,
                maintenance: MaintenanceSpec.parse({
                  name: 'm',
                  cluster: cluster.name,
                  task: 'patch',
                  soak: '500ms',
                  onFailure: 'rollback',
                  probe: { writers: 2, interval: '50ms' },
                }),
              }),
          },
          {
            ...steps,
            async before({ cluster }) {
              await Promise.all(machines.map((n) => onMachine(n, logBoots)));
              return withTasks(cluster, { patch: { command, runAs: 'root', reboot: 'always' } });
            },
          },
        ),
      async judge(expect) {
        for (const n of machines)
          expect(`the commands and boots of n${n}`, await onMachine(n, `cat ${log}`), `n${n}:0\nboot`);
      },
    },
  ),
});
