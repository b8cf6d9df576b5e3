import { type ActivityDependencies, effect } from '../effect.js';
import { deliveryOutcome } from '../../core/hooks/delivery.js';
import type { HookActivities } from '../../core/hooks/state.js';
import { createNotify } from './notify.js';
import { runCheck } from './run-check.js';

/** Heartbeats can be infrequent, because the workflow does not wait for these activities to be canceled. */
const heartbeatEveryMs = 3000;

export const createHookActivities = ({ secrets }: Pick<ActivityDependencies, 'secrets'>): HookActivities => ({
  runCheck: ({ runId, check, context }) =>
    effect({ runId }, secrets, ({ signal }) => runCheck(check, context, secrets, signal), heartbeatEveryMs),
  sendNotification: ({ runId, to, message }) =>
    effect(
      { runId },
      secrets,
      ({ signal }) => deliveryOutcome(createNotify(secrets)(to, message, signal)),
      heartbeatEveryMs,
    ),
});
