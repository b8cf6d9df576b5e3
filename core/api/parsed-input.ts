import { runKinds } from '../kinds/registry.js';
import type { RunState } from '../run/state.js';
import type { Operation } from './launch.js';

/*
 * Recognizes the input that rollgate's client sends, in which documents are already parsed and have their defaults.
 * Workflows use such input directly. Any other value goes to the `resolveRequest` activity for validation.
 *
 * Workflow code cannot use Zod, so the structure is repeated here. A missing field would otherwise cause a `TypeError`
 * in the middle of a run, which Temporal retries indefinitely. Require only the fields that every release has sent.
 */

type Check = (value: unknown) => boolean;
type Fields = Readonly<Record<string, Check>>;

export const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const text: Check = (value) => typeof value === 'string';
const number: Check = (value) => typeof value === 'number';
const flag: Check = (value) => typeof value === 'boolean';
const absent: Check = (value) => value === undefined;
const either =
  (...checks: Check[]): Check =>
  (value) =>
    checks.some((check) => check(value));
const optional = (check: Check): Check => either(absent, check);
const list =
  (item: Check, min = 0): Check =>
  (value) =>
    Array.isArray(value) && value.length >= min && value.every(item);
const map =
  (item: Check): Check =>
  (value) =>
    isRecord(value) && Object.values(value).every(item);
const object =
  (fields: Fields): Check =>
  (value) =>
    isRecord(value) && Object.entries(fields).every(([key, check]) => check(value[key]));
const all = (check: Check, ...keys: string[]): Fields => Object.fromEntries(keys.map((key) => [key, check]));

const period = object(all(text, 'from', 'to'));
const sharedFields = {
  ...all(optional(list(period)), 'windows', 'freezes'),
  checks: optional(list(object({ name: text, when: optional(list(text)) }))),
  notify: optional(list(isRecord)),
};
const adapter = object({ kind: text });

const cluster = object({
  ...all(text, 'name', 'system'),
  settings: isRecord,
  nodes: list(object({ ...all(text, 'id', 'group', 'address'), host: adapter }), 1),
  artifacts: map(isRecord),
  routing: either(adapter, list(adapter, 1)),
  ...sharedFields,
});

const runFields = {
  ...all(number, 'poll', 'soak', 'maxLag', 'maxObservationAge'),
  accept: list(text),
  approvals: object({ before: list(text), expireAfter: number }),
  onFailure: text,
  timeouts: object(all(number, 'gate', 'drain', 'stop', 'start', 'rejoin', 'switchover')),
  probe: object({ enabled: flag, ...all(number, 'writers', 'interval', 'timeout') }),
  ...sharedFields,
};
const switchFields = { approval: flag, burnIn: number };

/** `state` is present after continue-as-new. */
const runOptions = {
  expectPlan: optional(text),
  state: optional(object(all(isRecord, 'run', 'spec', 'status'))),
};

/** The kind of a run is inferred from the key of its document, so the keys of the other kinds must be absent. */
const run = (kind: RunState['kind'], document: Fields, others: Fields = {}): Check =>
  object({
    ...all(absent, 'pipeline', ...Object.values(runKinds).map((other) => other.document)),
    [runKinds[kind].document]: object({ name: text, ...runFields, ...document }),
    cluster,
    ...runOptions,
    ...others,
  });

const stages = {
  RollingUpgrade: run('RollingUpgrade', { to: text, replacements: map(text), switch: object(switchFields) }),
  VersionSwitch: run('VersionSwitch', { to: text, ...switchFields }),
  StorageMigration: run(
    'StorageMigration',
    {
      ...all(object({ streams: number }), 'copy', 'validation'),
      cutover: object({ approval: flag, maxWritePause: number, window: optional(period) }),
      observe: object({ for: number, ...all(flag, 'synchronousReverse', 'acceptance') }),
    },
    { destination: cluster },
  ),
  ClusterGrowth: run('ClusterGrowth', { ...all(list(text), 'add', 'rebuild'), catchUp: number }),
  StorageChange: run('StorageChange', {
    to: isRecord,
    nodes: optional(list(text)),
    feedFor: number,
    acceptance: flag,
  }),
  Maintenance: run('Maintenance', {
    task: optional(text),
    nodes: optional(list(text)),
    ...all(flag, 'ifPending', 'switchBack'),
  }),
};

const formationFields = { ...all(text, 'seed', 'version'), ...all(list(text), 'expand', 'remove') };

const inputs = {
  ...stages,
  ClusterFormation: run('ClusterFormation', formationFields, { stages: list(text) }),
  InPlaceUpgrade: run('InPlaceUpgrade', {
    to: text,
    cutover: object({ approval: flag, maxWritePause: number }),
    approveFinalize: flag,
  }),
  NodeDrain: run('NodeDrain', { node: text }),
  Pipeline: object({
    cluster,
    pipeline: object({ name: text, stages: list(text) }),
    stages: list(either(...Object.values(stages)), 1),
    ...runOptions,
  }),
  ReleaseTrain: object({
    spec: object({
      ...sharedFields,
      name: text,
      to: text,
      maintenance: optional(object(runFields)),
      waves: list(
        object({ name: text, apart: list(text), approval: flag, ...all(number, 'atOnce', 'soak') }),
        1,
      ),
      halt: object({ failed: either(number, text), metrics: list(isRecord) }),
      upgrade: object({ ...runFields, switch: object(switchFields) }),
      notify: list(isRecord),
      lookEvery: number,
    }),
    fleet: object({
      system: text,
      clusters: list(object(all(text, 'name', 'wave'))),
      calendars: list(isRecord),
    }),
    packs: list(text),
    state: optional(object(all(isRecord, 'wanted', 'progress'))),
  }),
} satisfies Record<Operation, Check>;

export const isParsedInput = (operation: Operation, input: unknown): boolean => inputs[operation](input);

/** Recognizes the inputs of the workflows that only rollgate's client starts. */
export const internalInputs = {
  inspectCluster: object({ cluster }),
  inspectFormation: object({ cluster, formation: object(formationFields) }),
  discardMigration: stages.StorageMigration,
  validateMigration: (input) =>
    stages.StorageMigration(input) && object(all(text, 'name', 'direction'))(input),
} satisfies Fields;
