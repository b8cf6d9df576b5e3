import {
  absent,
  all,
  either,
  flag,
  isRecord,
  list,
  number,
  object,
  optional,
  text,
  type Shape,
  runShape,
  clusterShape,
  sharedFields,
  switchShape,
} from './shapes.js';
import type { Operation } from './launch.js';
import type { RunKind } from '../kinds/kind.js';
import { allKinds, mapKinds } from '../kinds/registry.js';
import { explicitKinds } from '../train/operation.js';

/*
 * Recognizes the input that rollgate's client sends, in which documents are already parsed and have their defaults.
 * Workflows use such input directly. Any other value goes to the `resolveRequest` activity for validation.
 *
 * Workflow code cannot use Zod, so the structure is repeated here. A missing field would otherwise cause a `TypeError`
 * in the middle of a run, which Temporal retries indefinitely. Require only the fields that every release has sent.
 */

/** `state` is present after continue-as-new. */
const runOptions = {
  expectPlan: optional(text),
  state: optional(object(all(isRecord, 'run', 'spec', 'status'))),
};

/** The kind of a run is inferred from the key of its document, so the keys of the other kinds must be absent. */
const run = ({ document, shape, otherInput }: RunKind): Shape =>
  object({
    ...all(absent, 'pipeline', ...allKinds.map((other) => other.document)),
    [document]: object({ name: text, ...runShape, ...shape }),
    cluster: clusterShape,
    ...runOptions,
    ...otherInput,
  });

const trainFields = {
  ...sharedFields,
  name: text,
  to: text,
  ...all(optional(object(runShape)), ...explicitKinds.map(({ train }) => train.key)),
  waves: list(object({ name: text, apart: list(text), approval: flag, ...all(number, 'atOnce', 'soak') }), 1),
  halt: object({ failed: either(number, text), metrics: list(isRecord) }),
  notify: list(isRecord),
  lookEvery: number,
};

const inputs = {
  ...mapKinds(run),
  Pipeline: object({
    cluster: clusterShape,
    pipeline: object({ name: text, stages: list(text) }),
    stages: list(either(...allKinds.filter(({ stage }) => stage).map(run)), 1),
    ...runOptions,
  }),
  ReleaseTrain: object({
    spec: either(
      object({ ...trainFields, upgrade: object({ ...runShape, switch: object(switchShape) }) }),
      ...explicitKinds.map(({ train }) => object({ ...trainFields, [train.key]: object(runShape) })),
    ),
    fleet: object({
      system: text,
      clusters: list(object(all(text, 'name', 'wave'))),
      calendars: list(isRecord),
    }),
    packs: list(text),
    state: optional(object(all(isRecord, 'wanted', 'progress'))),
  }),
} satisfies Record<Operation, Shape>;

export const isParsedInput = (operation: Operation, input: unknown): boolean => inputs[operation](input);
