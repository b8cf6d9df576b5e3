import { randomUUID } from 'node:crypto';
import type { WorkflowClientInterceptor } from '@temporalio/client';
import type { AuthStore } from './store.js';
import type { Ticket } from './ticket.js';

const issue = (validFor: Ticket['validFor']): Ticket => ({
  validFor,
  id: randomUUID(),
  issuedAt: Date.now(),
});

/** Adds a ticket to every start, signal and update that a client sends. */
export const issueTickets = (store: AuthStore): WorkflowClientInterceptor => ({
  async startWithDetails(input, next) {
    const ticket = issue(`workflow ${input.workflowType}`);
    const args: unknown[] = input.options.args;
    const started = await next({ ...input, options: { ...input.options, args: [...args, ticket] } });
    // Otherwise, the ticket of a run that is terminated before its first activity would remain usable.
    await store.claim(ticket.id, started.runId);
    return started;
  },
  signal: (input, next) => next({ ...input, args: [...input.args, issue(`signal ${input.signalName}`)] }),
  startUpdate: (input, next) =>
    next({ ...input, args: [...input.args, issue(`update ${input.updateName}`)] }),
});
