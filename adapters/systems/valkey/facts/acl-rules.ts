/** Later versions print more of the default flags. */
const defaultFlags = ['sanitize-payload', 'alldbs', 'resetchannels'];

/** Returns the rules of a user from `ACL LIST` in an order that does not depend on the process that printed them. */
export function canonicalRules(rules: readonly string[]): string {
  const explicit = rules.filter((rule) => !defaultFlags.includes(rule));
  const firstCommand = explicit.findIndex((rule) => /^[+-]/.test(rule));
  const commands = explicit
    .slice(firstCommand)
    .join(' ')
    .replaceAll(/(?: [+-][^@\s)][^\s)]*)+/g, (run) => ` ${sortCommands(run.trim().split(' ')).join(' ')}`);
  return [...explicit.slice(0, firstCommand).sort(), commands].join(' ');
}

/** Rules for different commands are independent, but a rule for a command overrides those for its subcommands. */
function sortCommands(rules: readonly string[]): string[] {
  const keyed = rules.map((rule, i) => {
    const [command = '', subcommand = ''] = rule.slice(1).split('|');
    const overrides = rules.slice(0, i + 1).filter((earlier) => earlier.slice(1) === command).length;
    return { rule, key: `${command} ${overrides} ${subcommand}` };
  });
  return keyed.sort((a, b) => a.key.localeCompare(b.key, 'en')).map(({ rule }) => rule);
}

/** Splits the result of {@link canonicalRules} by the kind of rule. */
export function ruleParts(rules: string): Record<string, string> {
  const [root = '', ...selectors] = rules.split(' (');
  const matching = (pattern: RegExp): string =>
    root
      .split(' ')
      .filter((rule) => pattern.test(rule))
      .join(' ');
  return {
    flags: matching(/^[^#~%&+-]/),
    passwords: matching(/^#/),
    'key patterns': matching(/^[~%]/),
    channels: matching(/^&/),
    commands: matching(/^[+-]/),
    selectors: selectors.join(' '),
  };
}
