import type { Info } from '@temporalio/activity';
import type { ActivityInterceptorsFactory } from '@temporalio/worker';
import { rejection } from './rejection.js';
import type { AuthStore } from './store.js';
import { type ActivityResult, ticketIn } from './ticket.js';

/** Executes an activity only if one of the user's workers scheduled it, in a run that the user started. */
export const requireTickets =
  (store: AuthStore): ActivityInterceptorsFactory =>
  ({ info }) => ({
    inbound: {
      async execute(input, next): Promise<ActivityResult> {
        if (!(await redeemTicket(store, info, input.args))) throw rejection(`activity ${info.activityType}`);
        return {
          resultOf: info.activityType,
          value: await next({ ...input, args: input.args.slice(0, -1) }),
        };
      },
    },
  });

async function redeemTicket(store: AuthStore, info: Info, args: readonly unknown[]): Promise<boolean> {
  const ticket = ticketIn(args, `activity ${info.activityType}`);
  const runId = info.workflowExecution?.runId;
  if (!runId || !ticket?.id.endsWith(`/${runId}`)) return false;
  for (const start of ticket.starts ?? []) if (!(await store.claim(...start))) return false;
  // A retry keeps the time of the first attempt. A copy that is scheduled in the same run does not.
  return store.claim(ticket.id, String(info.scheduledTimestampMs));
}
