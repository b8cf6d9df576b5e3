/** Child processes inherit only these variables, because the others may contain the worker's secrets. */
const inherited = ['PATH', 'LANG', 'LC_ALL', 'TZ'];

export function environment(overrides: Readonly<Record<string, string>>): Record<string, string> {
  const variables = Object.entries(process.env).filter(([name]) => inherited.includes(name));
  return { ...(Object.fromEntries(variables) as Record<string, string>), ...overrides };
}
