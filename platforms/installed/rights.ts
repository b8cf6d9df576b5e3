import { dirname } from 'node:path';
import type { EffectContext, Obstacle } from '../../core/index.js';
import { program } from '../../machines/program.js';
import { quoted } from '../../machines/reach.js';
import { besides } from './data-files.js';
import type { Machine } from './machine.js';
import type { RootCommand } from './root-command.js';
import { ruleFor, rulesIn } from './sudo-rules.js';
import { must } from './unknown.js';

/** Of the commands that are missing; all of them fill a screen. */
const mostShown = 3;

const look = program(import.meta.url, './missing-rights.sh');

/** Replaces each command by its legacy form if sudo permits only that form without a password. */
export async function asPermitted(
  machine: Machine,
  commands: readonly RootCommand[],
  ctx: EffectContext,
): Promise<readonly (readonly string[])[]> {
  if (commands.every(({ legacy }) => !legacy)) return commands;
  // The pipe keeps sudo from wrapping lines.
  const listing = await machine.asLogin('[ "$(id -u)" = 0 ] || sudo -n -k -ll | cat', [], ctx);
  const rules = rulesIn(listing.stdout.toString('utf8'));
  const isPermitted = (command: readonly string[]): boolean =>
    ruleFor(rules, 'root', command)?.password === 'not asked';
  return commands.map((command) =>
    command.legacy && !isPermitted(command) && isPermitted(command.legacy) ? command.legacy : command,
  );
}

/** What the user who logs in may not do there, and a run would have to: these commands as root. Changes nothing. */
export async function missingRights(
  machine: Machine,
  wanted: readonly RootCommand[],
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const commands = await asPermitted(machine, wanted, ctx);
  const { node, user } = machine;
  const record = dirname(besides(machine).token);
  const answer = must(
    machine,
    'to look for rights',
    await machine.asLogin(look, [user, record, ...commands.map(inShell)], ctx),
  );
  const [said = '', listing] = answer.stdout.toString('utf8').split('\nrules\n');
  const [first = '', ...lines] = said.trim().split('\n');
  const login = first.replace('login ', '');
  const refused = (message: string, remedy: string): Obstacle[] => [
    { code: 'HOST_RIGHTS', node, message, remedy },
  ];
  const words = lines.find((line) => line.startsWith('said '))?.slice('said '.length) ?? '';
  if (/\btty\b/.test(words)) {
    return refused(
      `on the machine of ${node} sudo wants ${login} to have a terminal, which a run has not: ${words}`,
      `Add to /etc/sudoers.d/rollgate: Defaults:${login} !requiretty`,
    );
  }
  const home = lines.find((line) => line.startsWith('home '))?.slice('home '.length);
  if (home !== undefined) {
    return refused(
      `${login} may not write in its home on the machine of ${node}, where installations wait for each other: ${home || 'it has none'}`,
      `Give it one, as root there: mkhomedir_helper ${login}, or chown ${login} ${home}`,
    );
  }
  const isAsked = /(?:password|authentication) is required/.test(words);
  const missing = lines.flatMap((line) =>
    line.startsWith('missing ') && !(isAsked && line.startsWith('missing any command'))
      ? [line.slice('missing '.length)]
      : [],
  );
  if (missing.length > 0) {
    const more = missing.length > mostShown ? `; and ${missing.length - mostShown} more` : '';
    return refused(
      `${login} may not do on the machine of ${node}: ${missing.slice(0, mostShown).join('; ')}${more}`,
      'Give the rights that "rollgate host-access" prints, as /etc/sudoers.d/rollgate.',
    );
  }
  const asked = listing === undefined ? [] : await passwordsAsked(machine, listing, commands, ctx);
  if (asked.length > 0) {
    return refused(
      `on the machine of ${node} sudo would ask ${login} for a password, which nobody is there to type: ${asked.join('; ')}`,
      'Give the rights that "rollgate host-access" prints, as the file of /etc/sudoers.d that is last by name: the last rule that fits a command counts.',
    );
  }
  if (!lines.includes('record')) return [];
  return [
    {
      code: 'HOST_RECORD',
      node,
      message: `${user} may not write in ${record} on the machine of ${node}, where the record of changes would be`,
      remedy: recordRemedy(machine),
    },
  ];
}

/** On a new machine the directory may not be there: systemd makes a `StateDirectory` only at the first start. */
function recordRemedy({ user, dataDir, record }: Machine): string {
  if (record === undefined)
    return `Name a directory where it may as host.record of the node, such as ${dataDir}/.rollgate.`;
  const directory = dirname(record) === dataDir ? dataDir : record;
  return `There, as root: install -d -o ${user} -m 700 ${directory}. Or name another directory as host.record of the node.`;
}

export const inShell = (command: readonly string[]): string => command.map(quoted).join(' ');

/** `sudo -l COMMAND` says what is permitted, with a password or without. */
async function passwordsAsked(
  machine: Machine,
  listing: string,
  commands: readonly (readonly string[])[],
  ctx: EffectContext,
): Promise<string[]> {
  const rules = rulesIn(listing);
  const wanted = [
    { user: machine.user, command: ['/bin/sh'] },
    ...commands.map((command) => ({ user: 'root', command })),
  ];
  const found = wanted.flatMap(({ user, command }) => {
    const rule = ruleFor(rules, user, command);
    if (rule?.password === 'not asked') return [];
    const seen = rule && ` (by the rule "${rule.command}" as ${rule.users})`;
    return [{ always: rule?.password === 'asked', text: `${inShell(command)}${seen ?? ''}` }];
  });
  if (found.length === 0) return [];
  // Where nothing ever needs one (`!authenticate`, a key in PAM), no rule has to say so.
  const free = !listing.includes('verifypw') && (await machine.asLogin('sudo -n -k -v', [], ctx)).code === 0;
  return found.flatMap(({ always, text }) => (always || !free ? [text] : []));
}
