import { describeValidation } from '../../../activities/report/kinds/major-upgrade/sections.js';
import { type MajorUpgradeSelection, selectedMajorUpgrade } from '../../../adapters/spec/former-spellings.js';
import { checkMigration } from '../../shorthands.js';
import { loadSpecs } from '../../../adapters/spec/index.js';
import type { Invocation } from '../../cli/cli.js';
import { type ConfirmOptions, confirmAndLaunch } from '../../cli/launch.js';
import { exitCodes } from '../../cli/print-error.js';
import { kindOfSpec } from '../../../core/kinds/registry.js';
import { documentOf, type RunSpec } from '../../../core/run/documents.js';
import { selectOperation } from '../../../adapters/spec/choose.js';

export async function upgradeMajor(
  invocation: Invocation,
  files: readonly string[],
  options: ConfirmOptions & MajorUpgradeSelection,
): Promise<number> {
  const specs = await loadSpecs(files, invocation.plugins);
  const input = selectOperation(specs, 'StorageMigration', selectedMajorUpgrade(options)) as RunSpec;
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
}

const union = (fromFile: readonly string[], fromFlags: readonly string[] = []): string[] => [
  ...new Set([...fromFile, ...fromFlags]),
];

export async function discard(
  invocation: Invocation,
  options: MajorUpgradeSelection & { readonly file: readonly string[] },
): Promise<number> {
  const specs = await loadSpecs(options.file, invocation.plugins);
  const input = checkMigration(specs, selectedMajorUpgrade(options));
  // The source remains fenced if the upgrade was finalized while the source was unreachable.
  const { followUps, ...open } = await invocation.client.discardMigration(input);
  const { cluster, destination } = input;
  const isFenced = open.source.kind === 'known' && !open.source.value;
  const note = isFenced
    ? ` Cluster ${cluster.name} remains fenced: only the role that rollgate uses can log in.`
    : '';
  invocation.data(
    { cluster: cluster.name, destination: destination.name, discarded: true, open, followUps },
    [
      `Cleaned up the major upgrade on ${cluster.name} and ${destination.name}.${note}`,
      ...(followUps ?? []).map(({ what, command }) => `${what}: ${command}`),
    ].join('\n'),
  );
  return exitCodes.done;
}

export async function validate(
  invocation: Invocation,
  cluster: string,
  options: { sample?: number; values?: boolean },
): Promise<number> {
  const result = await invocation.client.validate(cluster, options);
  const note =
    result.mismatches === 0
      ? ''
      : '\nMore rows may differ, because --sample limits the number of rows listed and counted per table.';
  invocation.data(result, describeValidation(result) + note);
  return result.mismatches === 0 ? exitCodes.done : exitCodes.failed;
}
