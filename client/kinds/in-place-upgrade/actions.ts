import { writeFile } from 'node:fs/promises';
import { messageOf, RollgateError } from '../../../core/errors.js';
import { changedCluster } from '../../../core/kinds/in-place-upgrade/cluster-changes.js';
import type { InPlaceRunSpec } from '../../../core/kinds/in-place-upgrade/types.js';
import { renderClusterFile } from '../../../activities/report/kinds/in-place-upgrade/cluster-file.js';
import type { Invocation } from '../../cli/cli.js';
import { exitCodes } from '../../cli/print-error.js';
import { documentFromFlags } from '../../cli/document-from-flags.js';
import { confirmAndLaunch, type ConfirmOptions, loadCluster } from '../../cli/launch.js';
import { shellQuote } from '../../cli/shell-quote.js';
import { inPlaceDocument } from '../../../core/kinds/in-place-upgrade/spec.js';

export interface InPlaceOptions extends ConfirmOptions {
  readonly to: string;
  readonly method?: 'pg-upgrade';
  readonly maxWritePause?: string;
  readonly transferMode?: string;
  readonly jobs?: number;
}

export const inPlaceFlags = ({
  method,
  maxWritePause,
  transferMode,
  jobs,
}: Partial<InPlaceOptions>): string[] =>
  Object.entries({ method, 'max-write-pause': maxWritePause, 'transfer-mode': transferMode, jobs }).flatMap(
    ([flag, value]) => (value === undefined ? [] : `--${flag} ${shellQuote(String(value))}`),
  );

export function requireNoInPlaceFlags(options: Partial<InPlaceOptions>): void {
  const flags = inPlaceFlags(options);
  if (flags.length === 0) return;
  throw new RollgateError(
    'USAGE',
    `${flags.join(' ')} can be used only for an in-place major upgrade of a cluster file`,
    'Specify both --to and --method pg-upgrade, or put the settings in a MajorUpgrade document.',
  );
}

export async function loadInPlaceUpgrade(
  invocation: Invocation,
  file: string,
  options: InPlaceOptions,
): Promise<InPlaceRunSpec> {
  const cluster = await loadCluster(invocation, file, 'InPlaceUpgrade');
  const { to, method, transferMode, jobs, maxWritePause } = options;
  const fields = { name: 'upgrade', method, to, transferMode, jobs, cutover: { maxWritePause } };
  return { cluster, inPlace: documentFromFlags(inPlaceDocument, cluster, fields, options) };
}

export async function upgradeInPlace(
  invocation: Invocation,
  file: string,
  options: InPlaceOptions,
): Promise<number> {
  const input = await loadInPlaceUpgrade(invocation, file, options);
  const exitCode = await confirmAndLaunch(invocation, input, 'Start this major upgrade?', options);
  if (exitCode !== exitCodes.done) return exitCode;
  const upgraded = changedCluster(await (await invocation.client.get(input.cluster.name)).status());
  if (!upgraded) return exitCode;
  // With a YAML extension, a command that loads the directory would find the cluster twice.
  const path = `${file}.upgraded`;
  try {
    await writeFile(path, renderClusterFile(upgraded));
    invocation.log(
      `Wrote the updated cluster file. To use it, run: mv ${shellQuote(path)} ${shellQuote(file)}`,
    );
  } catch (error) {
    invocation.log(
      `Warning: could not write ${path}: ${messageOf(error)}. Use cluster.yaml from the report.`,
    );
  }
  return exitCode;
}
