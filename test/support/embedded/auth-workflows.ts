import {
  condition,
  continueAsNew,
  defineQuery,
  defineSignal,
  defineUpdate,
  executeChild,
  makeContinueAsNewFunc,
  proxyActivities,
  setHandler,
  startChild,
} from '@temporalio/workflow';

/* Small workflows that make each kind of call that embedded workers authenticate. */

const activitiesOn = (taskQueue?: string) =>
  proxyActivities<Record<'echo' | 'resume', (text: string) => Promise<string>>>({
    taskQueue,
    startToCloseTimeout: '1m',
    retry: { initialInterval: 1 },
  });

export const callActivity = (name: 'echo' | 'resume', text: string, taskQueue?: string): Promise<string> =>
  activitiesOn(taskQueue)[name](text);

export const continueToActivity = (text: string): Promise<never> =>
  makeContinueAsNewFunc<typeof callActivity>({ workflowType: 'callActivity' })('echo', text);

export async function collectControls(received: string[] = []): Promise<string[]> {
  setHandler(defineQuery<string[]>('received'), () => received);
  for (const name of ['approve', 'rollback', 'continue', 'finish']) {
    setHandler(defineSignal(name), () => void received.push(name));
    setHandler(defineUpdate(name), () => void received.push(name));
  }
  await condition(() => received.includes('continue') || received.includes('finish'));
  return received.includes('finish')
    ? received
    : continueAsNew(received.filter((name) => name !== 'continue'));
}

export async function controlChild(): Promise<string[]> {
  const child = await startChild(collectControls);
  await child.signal('finish');
  return [...(await child.result()), await executeChild(continueToActivity, { args: ['child'] })];
}

export const callCheck = (taskQueue: string): Promise<unknown> => executeChild('check', { taskQueue });
