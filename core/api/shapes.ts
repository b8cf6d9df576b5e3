/* Structural checks for workflow code, which cannot use Zod. See `parsed-input.ts`. */

export type Shape = (value: unknown) => boolean;
export type Fields = Readonly<Record<string, Shape>>;

export const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

export const text: Shape = (value) => typeof value === 'string';
export const number: Shape = (value) => typeof value === 'number';
export const flag: Shape = (value) => typeof value === 'boolean';
export const absent: Shape = (value) => value === undefined;
export const either =
  (...checks: Shape[]): Shape =>
  (value) =>
    checks.some((check) => check(value));
export const optional = (check: Shape): Shape => either(absent, check);
export const list =
  (item: Shape, min = 0): Shape =>
  (value) =>
    Array.isArray(value) && value.length >= min && value.every(item);
export const map =
  (item: Shape): Shape =>
  (value) =>
    isRecord(value) && Object.values(value).every(item);
export const object =
  (fields: Fields): Shape =>
  (value) =>
    isRecord(value) && Object.entries(fields).every(([key, check]) => check(value[key]));
export const all = (check: Shape, ...keys: string[]): Fields =>
  Object.fromEntries(keys.map((key) => [key, check]));

export const period = object(all(text, 'from', 'to'));
export const sharedFields = {
  ...all(optional(list(period)), 'windows', 'freezes'),
  checks: optional(list(object({ name: text, when: optional(list(text)) }))),
  notify: optional(list(isRecord)),
};
const adapter = object({ kind: text });

export const clusterShape = object({
  ...all(text, 'name', 'system'),
  settings: isRecord,
  nodes: list(object({ ...all(text, 'id', 'group', 'address'), host: adapter }), 1),
  artifacts: map(isRecord),
  routing: either(adapter, list(adapter, 1)),
  ...sharedFields,
});

export const runShape = {
  ...all(number, 'poll', 'soak', 'maxLag', 'maxObservationAge'),
  accept: list(text),
  approvals: object({ before: list(text), expireAfter: number }),
  onFailure: text,
  timeouts: object(all(number, 'gate', 'drain', 'stop', 'start', 'rejoin', 'switchover')),
  probe: object({ enabled: flag, ...all(number, 'writers', 'interval', 'timeout') }),
  ...sharedFields,
};
export const switchShape = { approval: flag, burnIn: number };
