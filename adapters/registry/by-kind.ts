import type { ZodType } from 'zod';
import { RollgateError } from '../../core/index.js';

export type PluginKinds<T> = Readonly<
  Record<string, { readonly settings: ZodType; readonly create: () => T }>
>;

/**
 * Returns a lookup that validates a `host` or `routing` entry of a cluster file and returns the
 * implementation for its `kind`. Each implementation is created on first use and cached.
 *
 * The lookup throws SPEC_INVALID for an unknown kind or invalid settings. Its `label` identifies the entry in
 * that error, for example `the host settings of node pg-1`.
 */
export function adaptersByKind<K extends string, T>(
  settings: Readonly<Record<K, ZodType>>,
  create: Readonly<Record<K, () => T>>,
  pluginKinds: PluginKinds<T>,
): (value: { readonly kind: string }, label: string) => T {
  const kinds = new Map(Object.entries(pluginKinds));
  for (const kind of Object.keys(create) as K[]) {
    if (!kinds.has(kind)) kinds.set(kind, { settings: settings[kind], create: create[kind] });
  }
  const instances = new Map<string, T>();
  return (value, label) => {
    const { kind } = value;
    const entry = kinds.get(kind);
    if (!entry) {
      throw new RollgateError(
        'SPEC_INVALID',
        `unknown kind "${kind}" in ${label}`,
        `Use one of these kinds: ${[...kinds.keys()].join(', ')}. If a plugin provides "${kind}", load it on every worker with --plugin.`,
      );
    }
    const issue = entry.settings.safeParse(value).error?.issues[0];
    if (issue) {
      throw new RollgateError(
        'SPEC_INVALID',
        `invalid value for "${issue.path.join('.')}" in ${label} (${issue.message})`,
        `Correct ${label} in the cluster file.`,
      );
    }
    const adapter = instances.get(kind) ?? entry.create();
    instances.set(kind, adapter);
    return adapter;
  };
}
