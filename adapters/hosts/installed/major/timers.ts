import type { Obstacle } from '../../../../core/index.js';
import type { MajorChange } from '../../../../core/ports/node/majors.js';
import { outputLines } from '../../../shell/output.js';
import type { InstalledNode } from '../node.js';
import { checkPermissions } from '../permissions.js';
import type { RootCommand } from '../root-command.js';
import { backupTimers } from './commands.js';
import { changeUnits } from './units.js';

/* Moves Debian's scheduled backups, whose timers belong to one major version. See pg_backupcluster(1). */

async function pendingCommands(host: InstalledNode, change: MajorChange): Promise<RootCommand[]> {
  const timers = backupTimers(host, change);
  if (timers.size === 0) return [];
  const script = 'for unit; do [ "$(systemctl is-enabled "$unit")" != enabled ] || echo "$unit"; done';
  const enabled = outputLines(await host.query('list the backup timers', script, [...timers.keys()]));
  return enabled.flatMap((timer) => timers.get(timer) ?? []);
}

/** The sudo rules of earlier releases lack these commands, so their absence is only a risk. */
export async function timerRisks(host: InstalledNode, change: MajorChange): Promise<Obstacle[]> {
  const commands = await pendingCommands(host, change);
  if (commands.length === 0) return [];
  const missing = await checkPermissions(host, commands, `rollgate host-access --to ${change.to}`);
  return missing.map(({ message, remedy }) => ({
    code: 'HOST_BACKUP_TIMERS',
    node: host.node,
    message: `scheduled backups would stop after the upgrade, because ${message}`,
    remedy,
    acceptAs: 'backup-timers',
  }));
}

export async function moveTimers(host: InstalledNode, change: MajorChange): Promise<void> {
  const commands = await pendingCommands(host, change);
  if (commands.length > 0 && (await checkPermissions(host, commands)).length === 0)
    await changeUnits(host, commands);
}
