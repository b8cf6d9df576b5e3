/**
 * A command that runs as root. Its arguments contain no wildcard, bracket or backslash, because no rule for those works
 * in both sudo and sudo-rs.
 */
export type RootCommand = readonly string[] & {
  /** The equivalent commands in the sudoers files that earlier releases printed. */
  readonly legacy?: readonly (readonly string[])[];
};

export const withLegacy = (command: readonly string[], ...legacy: (readonly string[])[]): RootCommand =>
  Object.assign([...command], { legacy });

export const nameMatches = (pattern: string): string[] => [
  '-regextype',
  'posix-extended',
  '-regex',
  `.+/${pattern}`,
];

/** Special characters cannot be escaped in a {@link RootCommand}, so each one matches any character. */
export const asPattern = (text: string): string => text.replace(/[^\w~-]/g, '.');
