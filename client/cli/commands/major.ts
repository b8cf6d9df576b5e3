import { Command, InvalidArgumentError } from 'commander';
import { describeValidation } from '../../../report/migration-text.js';
import {
  formerCommands,
  type MajorUpgradeSelection,
  selectedMajorUpgrade,
} from '../../../spec/former-spellings.js';
import { checkMajorUpgrade, checkMigration, loadSpecs } from '../../../spec/index.js';
import type { Cli } from '../cli.js';
import { addConfirmOptions, type ConfirmOptions, confirmAndLaunch } from '../launch.js';
import { addMajorUpgradeOption, fileOption } from '../options.js';
import { exitCodes } from '../print-error.js';
import { kindOfSpec } from '../../../core/kinds/registry.js';
import { documentOf } from '../../../core/run/documents.js';

/*
 * Implements `rollgate major` and its subcommands. In released and stored names, `migration` is the major
 * upgrade, `cluster` is its source and `destination` is its target.
 */

export const majorCommand = (cli: Cli): Command =>
  new Command('major')
    .description(
      'Upgrade PostgreSQL to a new major version (blue/green).\n\nrollgate replicates the source cluster to a target cluster on the new version, compares the data and cuts over. You can roll back until you finalize the upgrade. To generate the configuration, use "rollgate discover --major".',
    )
    .addCommand(upgradeCommand(cli))
    .addCommand(validateCommand(cli))
    .addCommand(discardCommand(cli));

/** The same commands under the top-level names of earlier releases. */
export const formerMajorCommands = (cli: Cli): Command[] => [
  majorCommand(cli).name(formerCommands.major),
  validateCommand(cli).name(formerCommands.majorValidate),
];

const documents = 'both Cluster documents and the MajorUpgrade document';

function upgradeCommand(cli: Cli): Command {
  const command = new Command('upgrade')
    .alias('start')
    .description(
      'Plan and run a major upgrade.\n\nrollgate shows the plan, prompts for confirmation, starts the run and displays its progress. By default, the cutover and finalize steps each wait for "rollgate approve", even with --yes.',
    )
    .argument('<file...>', `Files or directories containing ${documents}`);
  return addConfirmOptions(addMajorUpgradeOption(command)).action(
    cli.gracefulAction(
      async (invocation, files: readonly string[], options: ConfirmOptions & MajorUpgradeSelection) => {
        const specs = await loadSpecs(files, invocation.plugins);
        const input = checkMajorUpgrade(specs, selectedMajorUpgrade(options));
        const { accept, approvals } = documentOf(input);
        const document = {
          ...documentOf(input),
          accept: union(accept, options.accept),
          approvals: { ...approvals, before: union(approvals.before, options.approveBefore) },
        };
        return confirmAndLaunch(
          invocation,
          { ...input, [kindOfSpec(input).document]: document },
          'Start this major upgrade?',
          options,
        );
      },
    ),
  );
}

const union = (fromFile: readonly string[], fromFlags: readonly string[] = []): string[] => [
  ...new Set([...fromFile, ...fromFlags]),
];

function discardCommand(cli: Cli): Command {
  const command = new Command('discard')
    .description(
      'Clean up after an abandoned major upgrade.\n\nrollgate removes the objects that it created for the upgrade from the source and target clusters. The command is rejected while a run is in progress.',
    )
    .addOption(fileOption(documents).makeOptionMandatory());
  return addMajorUpgradeOption(command).action(
    cli.action(async (invocation, options: MajorUpgradeSelection & { readonly file: readonly string[] }) => {
      const specs = await loadSpecs(options.file, invocation.plugins);
      const input = checkMigration(specs, selectedMajorUpgrade(options));
      // `open` reports whether each cluster accepts client connections after the cleanup. The source remains
      // fenced if the upgrade was finalized while the source was unreachable.
      const open = await invocation.client.discardMigration(input);
      const { cluster, destination } = input;
      const isFenced = open.source.kind === 'known' && !open.source.value;
      const note = isFenced
        ? ` Cluster ${cluster.name} remains fenced: only the role that rollgate uses can log in.`
        : '';
      invocation.data(
        { cluster: cluster.name, destination: destination.name, discarded: true, open },
        `Cleaned up the major upgrade on ${cluster.name} and ${destination.name}.${note}`,
      );
      return exitCodes.done;
    }),
  );
}

function validateCommand(cli: Cli): Command {
  return new Command('validate')
    .description(
      'Compare the source and target clusters row by row.\n\nA major upgrade must be in progress. Writes pause briefly so that both clusters can be compared at a consistent point.\n\nExit codes: 0 if the data matches, 1 if it differs.',
    )
    .argument('<cluster>', 'Source cluster name or workflow ID')
    .option('--sample <n>', 'Maximum number of mismatched rows to list and count per table', parseSampleSize)
    .option(
      '--values',
      'Also show the mismatched values, which are then stored in the Temporal workflow history',
    )
    .action(
      cli.action(async (invocation, cluster: string, options: { sample?: number; values?: boolean }) => {
        const result = await invocation.client.validate(cluster, options);
        const note =
          result.mismatches === 0
            ? ''
            : '\nMore rows may differ, because --sample limits the number of rows listed and counted per table.';
        invocation.data(result, describeValidation(result) + note);
        return result.mismatches === 0 ? exitCodes.done : exitCodes.failed;
      }),
    );
}

function parseSampleSize(text: string): number {
  const n = Number(text);
  if (Number.isInteger(n) && n >= 1 && n <= 1000) return n;
  throw new InvalidArgumentError('Expected an integer from 1 to 1000.');
}
