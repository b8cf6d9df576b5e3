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
      const key = path.findLast((part) => typeof part === 'string');
      const flag = String(key).replace(/[A-Z]/g, (capital) => `-${capital.toLowerCase()}`);
      const isList = key !== path.at(-1) && String(input).includes(',');
      return `invalid value ${JSON.stringify(input)} for --${flag}: expected ${isList ? 'values separated with spaces, not commas' : message}`;
    });
    throw new RollgateError('USAGE', messages.join('; '), help);
  }
  const [mistake] = [...(check?.(parsed.data) ?? []), ...(checkAgainst?.(parsed.data, cluster) ?? [])];
  if (mistake) throw new RollgateError('USAGE', mistake.message, `${mistake.remedy} ${help}`);
  return parsed.data;
}
