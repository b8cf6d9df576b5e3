import { userInfo } from 'node:os';
import { join } from 'node:path';
import type { EffectContext } from '../../../core/index.js';
import type { NodeTasks } from '../../../core/ports/node/tasks.js';
import { createScripts } from '../../shell/scripts.js';
import {
  cannotRun,
  commandJob,
  commandObstacles,
  jobRunner,
  jobStateScript,
  parseJobState,
  startJobScript,
} from '../tasks/job.js';
import { guardedOps } from './guarded-ops.js';
import { type Layout, unknownState } from './layout.js';

const run = createScripts()({ kind: 'local' }).asLogin();

/** Runs the commands of tasks for a local node. Its host is the worker's, which is never updated or rebooted. */
export function createLocalTasks(layout: Layout): NodeTasks {
  const { node } = layout;
  const query = async (script: string, args: readonly string[], ctx: EffectContext): Promise<string> => {
    const { code, stdout, stderr } = await run(script, [join(layout.record, 'tasks'), ...args], ctx);
    if (code !== 0) throw unknownState(layout, `could not access the task's job: ${stderr}`);
    return stdout.toString();
  };
  return {
    async preflight(task, ctx) {
      if (task.runAs === 'root' && process.getuid?.() !== 0)
        return [cannotRun(node, 'the worker does not run as root', 'Remove `runAs: root` from the task.')];
      return commandObstacles(task, node, (script, args) => run(script, args, ctx));
    },
    async startJob(id, task, _part, ctx) {
      await guardedOps(layout, ctx).claim();
      const owner = task.runAs === 'owner' ? (layout.runAs ?? userInfo().username) : '';
      await query(startJobScript, [id, jobRunner(owner), ...commandJob(task, node)], ctx);
    },
    jobState: async (id, ctx) => parseJobState(await query(jobStateScript, [id], ctx)),
  };
}
