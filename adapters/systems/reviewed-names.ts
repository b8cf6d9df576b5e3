import type { Treatment } from '../../core/ports/safety.js';

/** Compiles names that are separated by white space, and in which `*` matches any text. */
export function nameMatcher(names: string): RegExp {
  const patterns = names.trim().split(/\s+/);
  return new RegExp(`^(${patterns.join('|').replaceAll('.', '\\.').replaceAll('*', '.*')})$`);
}

/** The first matching list applies. */
export function reviewedNames(lists: Partial<Record<Treatment, string>>): (name: string) => Treatment {
  const matchers = Object.entries(lists).map(
    ([treatment, names]) => [treatment as Treatment, nameMatcher(names)] as const,
  );
  return (name) => matchers.find(([, pattern]) => pattern.test(name))?.[0] ?? 'block';
}
