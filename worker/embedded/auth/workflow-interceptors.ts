import {
  ActivityFailure,
  ChildWorkflowFailure,
  log,
  type WorkflowInboundCallsInterceptor,
  workflowInfo,
  type WorkflowInterceptorsFactory,
  type WorkflowOutboundCallsInterceptor,
} from '@temporalio/workflow';
import { rejection } from './rejection.js';
import { type ActivityResult, enablingGlobal, type StartClaim, type Ticket, ticketIn } from './ticket.js';

/*
 * Checks and issues tickets in the workflow sandbox. Workflow code cannot read the store, so it cannot tell whether
 * its own start was a copy. It passes that question on in every ticket until an activity has succeeded.
 */

interface Execution {
  requestedAt: number;
  uncheckedStarts: readonly StartClaim[];
  usedTickets: Set<string>;
}

/** An update that a validator rejects leaves no record, so its ticket must expire. */
const updateLifetimeMs = 120_000;

/** The SDK calls this function once for each execution. */
export const interceptors: WorkflowInterceptorsFactory = () => {
  if (!(enablingGlobal in globalThis)) return {};
  const execution: Execution = { requestedAt: Infinity, uncheckedStarts: [], usedTickets: new Set() };
  return { inbound: [checkTickets(execution)], outbound: [issueTickets(execution)] };
};

const withoutTicket = <T extends { args: unknown[] }>(input: T): T => ({
  ...input,
  args: input.args.slice(0, -1),
});

function checkTickets(execution: Execution): WorkflowInboundCallsInterceptor {
  // A ticket that is older than the run was issued for an earlier run with the same workflow ID.
  const isUnused = (ticket: Ticket): boolean =>
    ticket.issuedAt >= execution.requestedAt && !execution.usedTickets.has(ticket.id);

  function requireUpdateTicket(name: string, args: unknown[]): Ticket {
    const ticket = ticketIn(args, `update ${name}`);
    if (ticket && isUnused(ticket) && Date.now() - ticket.issuedAt < updateLifetimeMs) return ticket;
    throw rejection(`update ${name}`);
  }

  return {
    async execute(input, next) {
      const { workflowType, runId } = workflowInfo();
      const ticket = ticketIn(input.args, `workflow ${workflowType}`);
      if (!ticket) throw rejection(`workflow ${workflowType}`);
      execution.requestedAt = ticket.issuedAt;
      execution.uncheckedStarts = [...(ticket.starts ?? []), [ticket.id, runId]];
      execution.usedTickets = new Set(ticket.used);
      return next(withoutTicket(input));
    },

    async handleSignal(input, next) {
      const ticket = ticketIn(input.args, `signal ${input.signalName}`);
      if (!ticket || !isUnused(ticket)) {
        log.warn(rejection(`signal ${input.signalName}`).message);
        return;
      }
      execution.usedTickets.add(ticket.id);
      await next(withoutTicket(input));
    },

    validateUpdate(input, next) {
      requireUpdateTicket(input.name, input.args);
      next(withoutTicket(input));
    },

    async handleUpdate(input, next) {
      execution.usedTickets.add(requireUpdateTicket(input.name, input.args).id);
      return next(withoutTicket(input));
    },
  };
}

function issueTickets(execution: Execution): WorkflowOutboundCallsInterceptor {
  const issue = (validFor: Ticket['validFor'], name: string): Ticket => ({
    validFor,
    id: `${name}/${workflowInfo().runId}`,
    issuedAt: Date.now(),
    starts: execution.uncheckedStarts,
  });

  return {
    async scheduleActivity(input, next) {
      const { activityType, seq } = input;
      const ticket = issue(`activity ${activityType}`, String(seq));
      // Signatures cover the activity ID. With the run ID in it, results and heartbeats are valid in one run only.
      const options = { ...input.options, activityId: ticket.id };
      const result = (await next({ ...input, options, args: [...input.args, ticket] })) as
        ActivityResult | undefined;
      if (result?.resultOf !== activityType) {
        const cause = rejection(`the result of activity ${activityType}`);
        throw new ActivityFailure(
          cause.message,
          activityType,
          ticket.id,
          'NON_RETRYABLE_FAILURE',
          undefined,
          cause,
        );
      }
      execution.uncheckedStarts = [];
      return result.value;
    },

    async startChildWorkflowExecution(input, next) {
      const { workflowType, options, seq } = input;
      const args = [...options.args, issue(`workflow ${workflowType}`, `child-${seq}`)];
      const [started, completed] = await next({ ...input, options: { ...options, args } });
      const verified = completed.then(async (result) => {
        // An unsigned result decodes to `undefined`, which would pass a custom check.
        if (result !== undefined) return result;
        const child = { workflowId: options.workflowId, runId: await started };
        const cause = rejection(`the result of workflow ${workflowType}`);
        throw new ChildWorkflowFailure(
          workflowInfo().namespace,
          child,
          workflowType,
          'NON_RETRYABLE_FAILURE',
          cause,
        );
      });
      // If the start fails, the caller receives that error and never awaits the result.
      verified.catch(() => undefined);
      return [started, verified];
    },

    signalWorkflow: (input, next) =>
      next({ ...input, args: [...input.args, issue(`signal ${input.signalName}`, `signal-${input.seq}`)] }),

    continueAsNew(input, next) {
      const ticket: Ticket = {
        ...issue(`workflow ${input.options.workflowType}`, 'continue'),
        issuedAt: execution.requestedAt,
        used: [...execution.usedTickets],
      };
      return next({ ...input, args: [...input.args, ticket] });
    },
  };
}
