import { kindOfSpec } from '../kinds/registry.js';
import type { RunSettings } from '../spec.js';
import type { RunState } from './state.js';

export type RunSpec = RunState['spec'];

/** Returns the document that holds the run's settings, such as `spec.upgrade` for a rolling upgrade. */
export const documentOf = (spec: RunSpec): RunSettings =>
  (spec as unknown as Readonly<Record<string, RunSettings>>)[kindOfSpec(spec).document] as RunSettings;
