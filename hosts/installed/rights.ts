import { dirname } from 'node:path';
import type { Obstacle } from '../../core/index.js';
import { program } from '../../shell/load-script.js';
import { taggedValues } from '../../shell/output.js';
import { quoted } from '../../shell/reach.js';
import { besides } from './data-files.js';
import type { Machine } from './machine.js';
import type { RootCommand } from './root-command.js';
import { ruleFor, rulesIn } from './sudo-rules.js';

/** Of the commands that are missing; all of them fill a screen. */
const mostShown = 3;

const look = program(import.meta.url, './missing-rights.sh');

/** Replaces each command by its legacy form if sudo permits only that form without a password. */
export async function asPermitted(
  machine: Machine,
  commands: readonly RootCommand[],
): Promise<readonly RootCommand[]> {
  if (commands.every(({ legacy }) => !legacy)) return commands;
  // The pipe keeps sudo from wrapping lines.
  const listing = await machine.asLogin('[ "$(id -u)" = 0 ] || sudo -n -k -ll | cat', []);
  const rules = rulesIn(listing.stdout.toString('utf8'));
  const isPermitted = (command: readonly string[]): boolean =>
    ruleFor(rules, 'root', command)?.password === 'not asked';
  return commands.map((command) =>
    command.legacy && !isPermitted(command) && isPermitted(command.legacy) ? command.legacy : command,
  );
}

/** What the user who logs in may not do there, and a run would have to: these commands as root. Changes nothing. */
export async function missingRights(machine: Machine, wanted: readonly RootCommand[]): Promise<Obstacle[]> {
  const commands = await asPermitted(machine, wanted);
  const { node, user } = machine;
  const record = dirname(besides(machine).token);
  const output = await machine.query('check sudo permissions', look, [
    user,
    record,
    ...commands.map(inShell),
  ]);
  const [said = '', listing] = output.split('\nrules\n');
  const [first = '', ...lines] = said.trim().split('\n');
  const login = first.replace('login ', '');
  const refused = (message: string, remedy: string): Obstacle[] => [
    { code: 'HOST_RIGHTS', node, message, remedy },
  ];
  const [words = ''] = taggedValues(said.trim(), 'said');
  if (/\btty\b/.test(words)) {
    return refused(
      `sudo on the host of ${node} requires a terminal for ${login}, but rollgate connects without one: ${words}`,
      `Add the line "Defaults:${login} !requiretty" to /etc/sudoers.d/rollgate.`,
    );
  }
  const [home] = taggedValues(said.trim(), 'home');
  if (home !== undefined) {
    return refused(
      `${login} needs a writable home directory on the host of ${node} for the lock file that prevents concurrent installations (${home ? `${home} is not writable` : 'no home directory is set'})`,
      `As root on the host, create the home directory with "mkhomedir_helper ${login}", or fix its owner with "chown ${login} ${home}".`,
    );
  }
  const isAsked = /(?:password|authentication) is required/.test(words);
  const displayed = new Map(commands.map((command) => [`missing ${inShell(command)}`, forDisplay(command)]));
  const missing = lines.flatMap((line) =>
    line.startsWith('missing ') && !(isAsked && line.startsWith('missing any command'))
      ? [displayed.get(line) ?? line.slice('missing '.length)]
      : [],
  );
  if (missing.length > 0) {
    const more = missing.length > mostShown ? `; and ${missing.length - mostShown} more` : '';
    return refused(
      `${login} lacks sudo permission on the host of ${node} to run: ${missing.slice(0, mostShown).join('; ')}${more}`,
      'Install the output of "rollgate host-access" as /etc/sudoers.d/rollgate on the host.',
    );
  }
  const asked = listing === undefined ? [] : await passwordsAsked(machine, listing, commands);
  if (asked.length > 0) {
    return refused(
      `sudo on the host of ${node} would prompt ${login} for a password to run: ${asked.join('; ')}`,
      'Install the output of "rollgate host-access" in /etc/sudoers.d under a file name that sorts last, because sudo applies the last matching rule.',
    );
  }
  if (!lines.includes('record')) return [];
  return [
    {
      code: 'HOST_RECORD',
      node,
      message: `${user} cannot write to ${record} on the host of ${node}, where rollgate stores the node's state files`,
      remedy: recordRemedy(machine),
    },
  ];
}

/** On a new machine the directory may not be there: systemd makes a `StateDirectory` only at the first start. */
function recordRemedy({ user, dataDir, record }: Machine): string {
  if (record === undefined)
    return `Set the node's host.record to a directory that ${user} can write to, such as ${dataDir}/.rollgate.`;
  const directory = dirname(record) === dataDir ? dataDir : record;
  return `Run "install -d -o ${user} -m 700 ${directory}" as root on the host, or set the node's host.record to another directory.`;
}

export const inShell = (command: readonly string[]): string => command.map(quoted).join(' ');

/** Formats a command for a message, quoting only the words that need it in a shell. */
const forDisplay = (command: readonly string[]): string =>
  command.map((word) => (/^[\w@%+=:,./-][\w@%+=:,./~-]*$/.test(word) ? word : quoted(word))).join(' ');

/** `sudo -l COMMAND` says what is permitted, with a password or without. */
async function passwordsAsked(
  machine: Machine,
  listing: string,
  commands: readonly RootCommand[],
): Promise<string[]> {
  const rules = rulesIn(listing);
  const wanted = [
    { user: machine.user, command: ['/bin/sh'] },
    ...commands.map((command) => ({ user: 'root', command })),
  ];
  const found = wanted.flatMap(({ user, command }) => {
    const rule = ruleFor(rules, user, command);
    if (rule?.password === 'not asked') return [];
    const seen = rule && ` (matched by rule "${rule.command}" as ${rule.users})`;
    return [{ always: rule?.password === 'asked', text: `${forDisplay(command)}${seen ?? ''}` }];
  });
  if (found.length === 0) return [];
  // Where nothing ever needs one (`!authenticate`, a key in PAM), no rule has to say so.
  const free = !listing.includes('verifypw') && (await machine.asLogin('sudo -n -k -v', [])).code === 0;
  return found.flatMap(({ always, text }) => (always || !free ? [text] : []));
}
