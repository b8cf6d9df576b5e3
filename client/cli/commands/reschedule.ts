import { Command } from 'commander';
import { clusterOfRun, documentOf, RollgateError } from '../../../core/index.js';
import { ownCalendars } from '../../../core/run/calendars.js';
import { calendarOf } from '../../../core/schedule/calendar.js';
import { loadSpecs } from '../../spec/index.js';
import type { Cli } from '../cli.js';
import { byOption, fileOption } from '../options.js';
import { exitCodes } from '../print-error.js';

interface RescheduleOptions {
  readonly file: readonly string[];
  readonly by: string;
  readonly reason?: string;
}

export function rescheduleCommand(cli: Cli): Command {
  return new Command('reschedule')
    .description('give a run in progress the windows and freezes that its files have now')
    .argument('<cluster>', 'name of the cluster, or a workflow id')
    .addOption(
      fileOption('file with the Cluster, and that with the document of the run').makeOptionMandatory(),
    )
    .option('--reason <text>', 'why; recorded in the run')
    .addOption(byOption())
    .action(
      cli.action(async (run, name: string, { file, by, reason }: RescheduleOptions) => {
        const specs = await loadSpecs(file, run.plugins);
        const handle = await run.client.get(name);
        const state = await handle.status();
        const cluster = specs.clusters.get(clusterOfRun(state));
        if (!cluster) {
          const seen = `the Cluster "${clusterOfRun(state)}" is not in the files`;
          throw new RollgateError('USAGE', seen, 'give the file of the cluster as well');
        }
        const documents = {
          ...{ RollingUpgrade: specs.upgrades, VersionSwitch: specs.switches, NodeDrain: undefined },
          ...{ StorageMigration: specs.migrations, StorageChange: specs.storageChanges },
          ...{ ClusterFormation: specs.formations, ClusterGrowth: specs.growths },
        }[state.kind];
        const own = documentOf(state.spec).name;
        const document = documents?.get(own);
        if (!document)
          run.log(
            handle.train === undefined
              ? `the files hold no ${state.kind} "${own}": the run keeps its own windows and freezes`
              : `the run keeps the windows and freezes of the train ${handle.train}: rollgate train update -f … changes those`,
          );
        const calendars = {
          run: calendarOf(document ?? ownCalendars(state).run),
          cluster: calendarOf(cluster),
        };
        const reply = await handle.reschedule({ by, reason, calendars });
        run.data(
          { action: 'reschedule', cluster: handle.cluster, calendars, ...reply },
          reply.effect === 'already'
            ? 'the run has these windows and freezes already'
            : `reschedule accepted; takes effect ${reply.effect}`,
        );
        return exitCodes.done;
      }),
    );
}
