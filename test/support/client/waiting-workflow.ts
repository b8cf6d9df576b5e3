import {
  CancellationScope,
  condition,
  defineQuery,
  defineSignal,
  isCancellation,
  patched,
  proxyActivities,
  setHandler,
} from '@temporalio/workflow';

const { hold } = proxyActivities<{ hold: () => Promise<void> }>({
  startToCloseTimeout: '1m',
  cancellationType: 'TRY_CANCEL',
});

/**
 * Waits for a signal, and returns the result of `patched`. The last task before the wait has no commands.
 * @param abandons whether that task handles an abandoned activity, for which the SDK does not activate the workflow
 */
export async function waiting(abandons: boolean): Promise<boolean> {
  const received = new Set<string>();
  for (const name of ['cancel', 'continue']) setHandler(defineSignal(name), () => void received.add(name));
  setHandler(defineQuery('status'), () => 'waiting');
  const scope = new CancellationScope();
  const held = scope.run(hold).catch((error: unknown) => {
    if (!isCancellation(error)) throw error;
  });
  await condition(() => received.has('cancel'));
  if (abandons) scope.cancel();
  await held;
  await condition(() => received.has('continue'));
  return patched('new');
}
