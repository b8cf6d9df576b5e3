import type { ZodType } from 'zod';
import { RollgateError } from '../core/index.js';

/** Adapters of plugins, by their kind. */
export type AddedKinds<T> = Readonly<
  Record<string, { readonly settings: ZodType; readonly create: () => T }>
>;

/**
 * The adapter for settings of some `kind`, made when it is first needed and kept.
 *
 * @param of names the settings in errors, e.g. `the host settings of node pg-1`
 * @throws SPEC_INVALID for an unknown kind or settings that are not valid for it
 */
export function adaptersByKind<K extends string, T>(
  settings: Readonly<Record<K, ZodType>>,
  create: Readonly<Record<K, () => T>>,
  added: AddedKinds<T>,
): (value: { readonly kind: string }, of: string) => T {
  const known = new Map(Object.entries(added));
  for (const kind of Object.keys(create) as K[]) {
    known.set(kind, { settings: settings[kind], create: create[kind] });
  }
  const made = new Map<string, T>();
  return (value, of) => {
    const { kind } = value;
    const found = known.get(kind);
    if (!found) {
      throw new RollgateError(
        'SPEC_INVALID',
        `unknown kind "${kind}" in ${of}`,
        `Use one of these kinds: ${[...known.keys()].join(', ')}. If a plugin provides "${kind}", load it on every worker with --plugin.`,
      );
    }
    const issue = found.settings.safeParse(value).error?.issues[0];
    if (issue) {
      throw new RollgateError(
        'SPEC_INVALID',
        `invalid value for "${issue.path.join('.')}" in ${of} (${issue.message})`,
        `Correct ${of} in the cluster file.`,
      );
    }
    const adapter = made.get(kind) ?? found.create();
    made.set(kind, adapter);
    return adapter;
  };
}
