import type { TrainControl } from '../train/controls.js';
import type { Operation } from './launch.js';
import type { Workflows } from './requests.js';
import { allKinds } from '../kinds/registry.js';

export const publicWorkflows = {
  ...Object.fromEntries(
    allKinds.flatMap(({ name, workflow, planWorkflow = [], publicWorkflows: types }) =>
      (types ? [types.run, types.plan] : [workflow, planWorkflow].flat()).map((type) => [type, name]),
    ),
  ),
  pipeline: 'Pipeline',
  planPipeline: 'Pipeline',
  releaseTrain: 'ReleaseTrain',
} as Readonly<Record<keyof Workflows, Operation>>;

/** `update` is omitted, because only rollgate's client can build its payload. */
export const publicTrainControls = [
  'pause',
  'resume',
  'approve',
  'skip',
  'retry',
  'abort',
] as const satisfies readonly TrainControl[];
