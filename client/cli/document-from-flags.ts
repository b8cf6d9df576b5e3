import type { ZodType } from 'zod';
import { RollgateError } from '../../core/errors.js';
import type { ClusterSpec } from '../../core/spec.js';
import type { ConfirmOptions } from './launch.js';
import type { RunDocument } from '../../core/kinds/document.js';

/**
 * Errors name the flag of each key, such as `--max-rate` for `maxRate`.
 * @throws `USAGE` if a value is invalid.
 */
export function documentFromFlags<D>(
  { schema, check, checkAgainst }: RunDocument<D>,
  cluster: ClusterSpec,
  fields: { readonly name: string },
  { accept, approveBefore: before }: ConfirmOptions,
): D {
  const help = `Run "rollgate ${fields.name} --help" to list the options.`;
  const parsed = (schema as ZodType<D>).safeParse(
    { ...fields, cluster: cluster.name, accept, approvals: { before } },
    { reportInput: true },
  );
  if (!parsed.success) {
    const messages = parsed.error.issues.map(({ path, input, message }) => {
      const flag = String(path.at(-1)).replace(/[A-Z]/g, (capital) => `-${capital.toLowerCase()}`);
      return `invalid value ${JSON.stringify(input)} for --${flag}: expected ${message}`;
    });
    throw new RollgateError('USAGE', messages.join('; '), help);
  }
  const [mistake] = [...(check?.(parsed.data) ?? []), ...(checkAgainst?.(parsed.data, cluster) ?? [])];
  if (mistake) throw new RollgateError('USAGE', mistake.message, `${mistake.remedy} ${help}`);
  return parsed.data;
}

export function requireNodes(
  { name, nodes }: ClusterSpec,
  requested: readonly string[],
  remedy: string,
): void {
  const ids = nodes.map((n) => n.id);
  const unknown = requested.filter((id) => !ids.includes(id));
  if (unknown.length > 0)
    throw new RollgateError(
      'USAGE',
      `cluster ${name} has no node named ${unknown.join(' or ')} (nodes: ${ids.join(', ')})`,
      unknown.some((id) => id.includes(',')) ? 'Separate node IDs with spaces, not commas.' : remedy,
    );
}
