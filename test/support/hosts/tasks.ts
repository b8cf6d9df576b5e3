import { expect } from 'vitest';
import type { EffectContext } from '../../../core/index.js';
import { taskFields, type TaskSpec } from '../../../core/spec-tasks.js';
import type { JobState, NodeTasks } from '../../../core/ports/node/tasks.js';
import { poll } from '../../../adapters/util/poll.js';

export const parseTask = (task: object): TaskSpec =>
  taskFields.tasks.parse({ task })?.['task'] ?? expect.unreachable();

export const endOfJob = (tasks: NodeTasks, id: string, ctx: EffectContext): Promise<JobState> =>
  poll(
    () => tasks.jobState(id, ctx),
    ({ kind }) => kind !== 'running',
    { pollMs: 50 },
  );
