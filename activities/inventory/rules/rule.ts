import { isRecord } from '../../../core/api/shapes.js';
import type { Admission, ClusterUse } from '../admission.js';
import type { Entry } from '../definitions.js';
import type { GuardedCall } from '../guarded-call.js';
import { unexpectedInput } from '../rejections.js';

export interface Scope extends Admission, Pick<GuardedCall, 'caller' | 'sealer'> {
  readonly use: ClusterUse;
}

/** Throws `NOT_IN_INVENTORY` unless a caller may pass the value. `path` locates the value for the message. */
export type Rule = (value: unknown, path: string, scope: Scope) => void | Promise<void>;

export type KeysOf<T> = T extends unknown ? keyof T & string : never;

/** This rule is only for values that activities compare, display or store, and never act on. */
export const inert: Rule = () => undefined;

const satisfying =
  (expected: string, isValid: (value: unknown) => boolean): Rule =>
  (value, path) => {
    if (!isValid(value)) throw unexpectedInput(path, `the value is not ${expected}`);
  };

const matching = (expected: string, pattern: RegExp): Rule =>
  satisfying(expected, (value) => typeof value === 'string' && pattern.test(value));

// JSON represents an unlimited duration (Infinity) as null.
export const number = satisfying('a number', (value) => typeof value === 'number' || value === null);
export const flag = satisfying('a boolean', (value) => typeof value === 'boolean');
/** A name, version or keyword. It is safe as a path component and cannot be mistaken for an option. */
export const word = matching('a name or version', /^(\w[\w.+~:@-]*)?$/);
/** A step ID, LSN or similar label. It has no quotes, shell syntax or parent directory references. */
export const label = matching('a label', /^(?!.*\/\.\.)(\w[\w .,+~:@/-]*)?$/);
/** Free text, which adapters pass only as a parameter or a quoted literal. */
export const text = satisfying('a string', (value) => typeof value === 'string');

export const allOf =
  (...rules: readonly Rule[]): Rule =>
  async (...args) => {
    for (const rule of rules) await rule(...args);
  };

export const listOf =
  (rule: Rule): Rule =>
  async (value, path, scope) => {
    if (!Array.isArray(value)) throw unexpectedInput(path, 'the value is not a list');
    for (const [i, item] of value.entries()) await rule(item, `${path}[${i}]`, scope);
  };

export const nested =
  (rule: Rule): Rule =>
  async (value, path, scope) => {
    if (typeof value === 'string') await rule(value, path, scope);
    else if (typeof value === 'object' && value !== null)
      for (const [key, item] of Object.entries(value)) await nested(rule)(item, `${path}.${key}`, scope);
  };

export function requireRecord(value: unknown, path: string): Record<string, unknown> {
  if (!isRecord(value)) throw unexpectedInput(path, 'the value is not an object');
  return value;
}

/** The keys are checked in the order of `rules`. */
export const fields =
  <T = Record<string, unknown>>(rules: NoInfer<Readonly<Record<KeysOf<T>, Rule>>>): Rule =>
  async (value, path, scope) => {
    const record = requireRecord(value, path);
    const unknown = Object.keys(record).find((key) => !Object.hasOwn(rules, key));
    if (unknown !== undefined) throw unexpectedInput(`${path}.${unknown}`, 'the key is unknown');
    for (const [key, rule] of Object.entries<Rule>(rules))
      if (record[key] !== undefined) await rule(record[key], `${path}.${key}`, scope);
  };

export const objectOr =
  (forObject: Rule, otherwise: Rule): Rule =>
  (value, path, scope) =>
    (isRecord(value) ? forObject : otherwise)(value, path, scope);

export const cluster: Rule = (value, path, scope) => scope.admitCluster(value, path, scope.use);

export const entry =
  (kind: Entry['kind']): Rule =>
  (value, path, scope) =>
    scope.admitEntry({ kind, value }, path);

export const words = nested(word);
export const labels = nested(label);
