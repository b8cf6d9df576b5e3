/** A rule of whoever logs in, as `sudo -ll` prints it: https://www.sudo.ws/docs/man/sudo.man/ */
export interface SudoRule {
  /** Whom it lets run the command, e.g. `ALL, !root`. */
  readonly users: string;
  readonly password: 'asked' | 'not asked' | 'as usual';
  readonly command: string;
}

/** In the order of their files, in which the last that fits a command counts. */
export function rulesIn(listing: string): SudoRule[] {
  const rules: SudoRule[] = [];
  let [users, options] = ['', ''];
  for (const line of listing.split('\n')) {
    if (/^\S/.test(line)) [users, options] = ['', ''];
    users = /^ +RunAsUsers: (.*)/.exec(line)?.[1] ?? users;
    options = /^ +Options: (.*)/.exec(line)?.[1] ?? options;
    const command = /^\t(.*)/.exec(line)?.[1];
    if (command === undefined) continue;
    const [said] = /!?\bauthenticate\b/.exec(options) ?? [];
    const password = said === undefined ? 'as usual' : said.startsWith('!') ? 'not asked' : 'asked';
    rules.push({ users, password, command });
  }
  return rules;
}

/** The rule that counts for a command that sudo permits. */
export const ruleFor = (
  rules: readonly SudoRule[],
  user: string,
  command: readonly string[],
): SudoRule | undefined => rules.findLast((rule) => runsAs(rule.users, user) && fits(rule.command, command));

/** Groups and numbers may be that user. */
function runsAs(users: string, user: string): boolean {
  const last = users
    .split(', ')
    .findLast((one) => /^!?(?:ALL$|[%#+])/.test(one) || one.replace('!', '') === user);
  return last !== undefined && !last.startsWith('!');
}

/** Where the programs may be that are called by their names. */
const places = ['/usr/bin', '/usr/sbin', '/bin', '/sbin'];

function fits(rule: string, [program = '', ...args]: readonly string[]): boolean {
  const text = rule.replace(/^(?:sha\d+:\S+ )+/, '');
  if (text === 'ALL') return true;
  const [, path = '', wanted] = /^((?:\\.|[^ ])+)(?: (.*))?$/.exec(text) ?? [];
  const file = pattern(path.endsWith('/') ? `${path}*` : path, '[^/]');
  if (!places.some((place) => file.test(program.startsWith('/') ? program : `${place}/${program}`)))
    return false;
  return (
    wanted === undefined || (wanted === '""' ? args.length === 0 : pattern(wanted, '.').test(args.join(' ')))
  );
}

/** Like `fnmatch`. What is escaped stands for itself, however often it is escaped. */
function pattern(text: string, any: string): RegExp {
  const parts = text.match(/\\+.|\[!?[^\]]+\]|./gs) ?? [];
  const translated = parts.map((part) => {
    if (part === '*') return `${any}*`;
    if (part === '?') return any;
    if (part.length > 2 && part.startsWith('[')) return part.replace('[!', '[^');
    return part.slice(-1).replace(/[\\^$.*+?()[\]{}|]/, '\\$&');
  });
  return new RegExp(`^${translated.join('')}$`, 's');
}
