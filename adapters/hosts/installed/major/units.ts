import { dirname } from 'node:path';
import type { Obstacle } from '../../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';
import { outputLines, taggedValues } from '../../../shell/output.js';
import { runFenced } from '../data-files.js';
import { requireSuccess } from '../errors.js';
import type { InstalledNode } from '../node.js';
import { installFailed } from '../package/installer.js';
import { quoteCommand } from '../permissions.js';
import type { RootCommand } from '../root-command.js';
import { readNextStart } from '../service/next-start.js';
import { adaptUnit, reloadUnits, unitPath, unitSuffixes } from './commands.js';
import { homeOf, type Units } from './settings.js';

/*
 * If a unit's name contains the major version, the operator's unit file and drop-ins are copied to the new
 * name. Otherwise, they are edited while the server is stopped.
 */

const changeScript = loadScript(import.meta.url, './change-units.sh');
const inspectScript = loadScript(import.meta.url, './inspect-units.sh');

export async function changeUnits(host: InstalledNode, commands: readonly RootCommand[]): Promise<void> {
  const script = { text: changeScript, args: commands.map(quoteCommand) };
  requireSuccess(host, 'change the systemd units', await runFenced(host, script, 60_000));
}

/** Debian's unit counts as failed after its server was stopped by a signal, which would alert the host's monitoring. */
export async function reloadAndReset(host: InstalledNode, units: Units): Promise<void> {
  const script = 'for unit; do if systemctl is-failed -q "$unit"; then echo "$unit"; fi; done';
  const failed = outputLines(
    await host.query('list the failed units', script, [...new Set([units.old, units.new])]),
  );
  await changeUnits(host, [...failed.map((unit) => ['systemctl', 'reset-failed', unit]), reloadUnits]);
}

const inspectUnits = (host: InstalledNode, units: Units): Promise<string> =>
  host.query(`inspect unit ${units.old}`, inspectScript, [
    units.old,
    units.new,
    ...units.paths.map(([old]) => old),
  ]);

/** The text is empty for an unknown unit. */
async function startText(host: InstalledNode, unit: string): Promise<string> {
  const start = await readNextStart({ ...host, service: { kind: 'systemd', unit } });
  return start?.command.length ? [...start.command, ...Object.values(start.env)].join(' ') : '';
}

const belongsTo = (path: string, file: string): boolean => file === path || dirname(file) === path;

/** Checks that replacing paths in the operator's unit files is enough to start the new version. */
export async function unitObstacles(host: InstalledNode, units: Units): Promise<Obstacle[]> {
  const { node } = host;
  const blocker = (cause: string, message: string, remedy: string): Obstacle[] => [
    { code: 'HOST_MAJOR_LAYOUT', node, cause, message, remedy },
  ];
  const isShared = units.old === units.new;
  const output = await inspectUnits(host, units);
  const isAdapted = (file: string): boolean =>
    unitSuffixes.some((suffix) => belongsTo(unitPath(units.old, suffix), file))
      ? !(isShared && taggedValues(output, 'link').includes(file))
      : // The new package has its own unit file.
        !isShared && /^(\/usr)?\/lib\/systemd\//.test(file);
  const fixed = taggedValues(output, 'mentions').find((file) => !isAdapted(file));
  if (fixed !== undefined) {
    return blocker(
      'unit-file',
      `unit ${units.old} of ${node} takes a path of the old version from ${fixed}, which rollgate does not edit`,
      `Move those settings into the regular file ${unitPath(units.old, '.service')} or a drop-in, and run "systemctl daemon-reload".`,
    );
  }
  if (!isShared && outputLines(output).includes('taken')) {
    return blocker(
      'unit-taken',
      `unit ${units.new}, which will run the new version of ${node}, is already running or enabled`,
      `If its server is unused, run "systemctl disable --now ${units.new}".`,
    );
  }
  const start = await startText(host, units.old);
  const home = `${homeOf(host.package) ?? ''}/`;
  // Debian's template derives all paths from the name of the instance.
  const isTemplate = !isShared && units.old.includes('@');
  if (isTemplate || units.paths.length === 0 || start.includes(home)) return [];
  return blocker(
    'unit-command',
    `unit ${units.old} of ${node} does not refer to ${home}, so rollgate cannot make it start the new version`,
    `Use ${home}bin/postgres or ${home}bin/pg_ctl in ExecStart, and run "systemctl daemon-reload".`,
  );
}

/** Makes the unit `units.new` start a version. */
export async function adaptUnits(host: InstalledNode, units: Units, version: 'old' | 'new'): Promise<void> {
  const files = taggedValues(await inspectUnits(host, units), 'file');
  const commands = unitSuffixes
    .filter((suffix) => files.some((file) => belongsTo(unitPath(units.old, suffix), file)))
    .flatMap((suffix) => adaptUnit(units, suffix, version));
  if (commands.length > 0) await changeUnits(host, [...commands, reloadUnits]);
}

/** Requires that a separate new unit refers to the counterpart of every path in the old unit. */
export async function verifyNewUnit(host: InstalledNode, units: Units): Promise<void> {
  const [old, next] = await Promise.all([startText(host, units.old), startText(host, units.new)]);
  const paths = new Map([[host.dataDir, host.dataDir], ...units.paths]);
  const [, lacking] = [...paths].find(([from, to]) => old.includes(from) && !next.includes(to)) ?? [];
  if (next !== '' && lacking === undefined) return;
  throw installFailed(
    host,
    `unit ${units.new} ${next === '' ? 'does not exist' : `does not refer to ${lacking ?? ''}`}`,
    `Define it like ${units.old} with "systemctl edit --full --force ${units.new}", then retry.`,
  );
}
