import type { Pair } from '../../../../core/index.js';
import { quoted } from '../../../shell/invocation.js';
import type { Member } from '../clone/members.js';
import type { Settings } from '../clone/settings.js';
import { archiverOf } from '../server/archiver.js';
import { settingsOf } from '../server/sessions.js';
import { parseArchiveCommand } from './pgbackrest/archive-command.js';
import type { BackupSettings } from './settings.js';

/** A target inherits no backup commands, which might back up the source instead. */
export function targetBackup({ source, destination }: Pair): BackupSettings | undefined {
  const [inherited, own] = [settingsOf(source).backup, settingsOf(destination).backup];
  if (own || inherited?.tool !== 'pgbackrest') return own;
  return { tool: inherited.tool, maxAge: inherited.maxAge, repositoryHost: inherited.repositoryHost };
}

/** Returns the settings with which a standby copy calls pgBackRest as the source does, but for its own stanza. */
export function targetArchiving(pair: Pair, source: Pick<Member, 'settings'>): Settings | undefined {
  const [backup, inherited] = [targetBackup(pair), settingsOf(pair.source).backup];
  if (backup?.tool !== 'pgbackrest') return undefined;
  const parsed = parseArchiveCommand(archiverOf(source));
  const { executable = parsed.executable, config = parsed.env['PGBACKREST_CONFIG'] } = {
    ...(inherited?.tool === 'pgbackrest' && inherited),
    ...backup,
  };
  const word = (text: string): string => (/^[\w./-]+$/.test(text) ? text : quoted(text));
  const command = [
    ...Object.entries(parsed.env)
      .filter(([name]) => !/^PGBACKREST_(STANZA|CONFIG|(PG|DB)\d*_.*)$/.test(name))
      .map(([name, value]) => `${name}=${word(value)}`),
    word(executable),
    `--stanza=${word(backup.stanza ?? pair.destination.name)}`,
    ...(config === undefined ? [] : [`--config=${word(config)}`]),
  ].join(' ');
  return { archive_mode: 'on', archive_command: `${command.replaceAll('%', '%%')} archive-push %p` };
}
