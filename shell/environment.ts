/** Child processes inherit only these variables, because the others may contain the worker's secrets. */
const inherited = ['PATH', 'LANG', 'LC_ALL', 'TZ'] as const;

/** Returns a minimal environment for a child process of the worker, with `overrides` added. */
export function environment(overrides: Readonly<Record<string, string>>): Record<string, string> {
  const env: Record<string, string> = {};
  for (const name of inherited) {
    const value = process.env[name];
    if (value !== undefined) env[name] = value;
  }
  return { ...env, ...overrides };
}
