import type { Fact, FactName, NodeFacts, Treatment, Unread } from '../../core/ports/safety.js';

/* Builds the facts of a server that reports no settings, and reads them only when it starts. */

type Settings = Readonly<Record<string, string>>;

/** Numbers, durations, sizes and booleans are displayed. Other values can contain credentials. */
const isPublic = (name: string, value = ''): boolean =>
  !/pin|pass|secret|token$|key$/i.test(name) &&
  /^(true|false|([\d.]+[a-z]{0,3}){0,3})$/i.test(value.slice(0, 21)) &&
  value.length <= 20;

export function startupFacts(
  current: Settings,
  next: Settings,
  treatmentOf: (name: string) => Treatment,
  isUnsaved?: (name: string) => boolean,
): Record<FactName, Fact> {
  const names = Object.keys({ ...current, ...next }).filter((name) => treatmentOf(name) !== 'ignore');
  const facts = names.map((name): [FactName, Fact] => [
    `setting/${name}`,
    {
      value: current[name],
      treatment: treatmentOf(name),
      isPublic: isPublic(name, current[name]) && isPublic(name, next[name]),
      ...(current[name] !== next[name] && {
        next: { value: next[name], cause: isUnsaved?.(name) ? 'runtime' : 'edit' },
      }),
    },
  ]);
  return Object.fromEntries(facts);
}

export const unreadableConfig = (reason: string): NodeFacts => ({
  facts: {},
  unread: [{ what: 'the server configuration', reason, kinds: ['setting', 'module', 'path'] }],
});

export const noHostCommands = 'rollgate cannot read files on this kind of host';

export const editedSinceStart: Unread = {
  what: 'that the plan lists every setting that a restart changes',
  reason: 'a configuration file was modified after its server started',
};

export const howToEdit = 'Edit the configuration, and restart any node that already uses the wrong value.';
