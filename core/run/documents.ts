import { kindOfSpec } from '../kinds/registry.js';
import type { RunSettings } from '../spec.js';
import type { RunState } from './state.js';

/** What was written for a run, by kind. `cluster` is the one that the run is of. */
export type RunSpec = RunState['spec'];

/** The document that says how a run goes about it. */
export const documentOf = (spec: RunSpec): RunSettings =>
  (spec as unknown as Readonly<Record<string, RunSettings>>)[kindOfSpec(spec).document] as RunSettings;
