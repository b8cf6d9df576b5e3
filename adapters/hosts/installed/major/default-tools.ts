import type { MajorChange } from '../../../../core/ports/node/majors.js';
import { loadScript } from '../../../shell/load-script.js';
import { outputLines } from '../../../shell/output.js';
import { runFenced } from '../data-files.js';
import { requireSuccess } from '../errors.js';
import type { InstalledNode } from '../node.js';
import { checkPermissions, quoteCommand } from '../permissions.js';
import type { RootCommand } from '../root-command.js';
import { pathPattern, pinTool, releaseTool, rpmMajor, versionedTools } from './commands.js';
import { upgradedSettings } from './settings.js';

/*
 * PGDG's RPM packages point the tools in PATH, and PGDATA in the owner's profile, to the newest installed version. The
 * old server may be unable to restore the dumps of those tools, so the switch is deferred until it has been retired.
 */

const profileScript = loadScript(import.meta.url, './profile.sh');

export async function keepingDefaultTools(host: InstalledNode, install: () => Promise<void>): Promise<void> {
  const from = rpmMajor(host);
  if (from === undefined) return install();
  await changeOldLinks(host, from, (tool) => pinTool(tool, from));
  await host.queryAsOwner('save .bash_profile', profileScript, ['save']);
  await install().finally(() => host.queryAsOwner('restore .bash_profile', profileScript, ['restore']));
}

export async function moveDefaultTools(host: InstalledNode, change: MajorChange): Promise<void> {
  const from = rpmMajor(host);
  if (from === undefined) return;
  await changeOldLinks(host, from, releaseTool);
  const edits = Object.entries({
    [host.dataDir]: upgradedSettings(host, change).dataDir,
    [`/usr/pgsql-${from}`]: `/usr/pgsql-${change.to}`,
  }).flatMap(([old, next]) => ['-e', `s|${pathPattern(old)}\\b|${next.replace(/[\\&|]/g, '\\$&')}|g`]);
  await host.queryAsOwner('update .bash_profile', profileScript, ['rewrite', ...edits]);
}

/** Does nothing under the sudo rules of earlier releases, which lack these commands. */
async function changeOldLinks(
  host: InstalledNode,
  from: number,
  commandFor: (tool: string) => RootCommand,
): Promise<void> {
  const script = `major=$1; shift; for tool; do
    ! PATH=$PATH:/usr/sbin LC_ALL=C update-alternatives --display "pgsql-$tool" | grep -q "points to /usr/pgsql-$major/" || echo "$tool"; done`;
  const tools = await host.query('list the default client tools', script, [String(from), ...versionedTools]);
  const commands = outputLines(tools).map(commandFor);
  if (commands.length === 0 || (await checkPermissions(host, commands)).length > 0) return;
  const change = {
    text: 'for command; do eval "as_root $command" || exit 1; done',
    args: commands.map(quoteCommand),
  };
  requireSuccess(host, 'select the default client tools', await runFenced(host, change, 60_000));
}
