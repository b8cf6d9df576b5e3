/* This module also runs in the workflow sandbox. */

/** States that the ticket with this ID started the run with this ID. */
export type StartClaim = readonly [ticketId: string, runId: string];

/** The last argument of every workflow, signal, update and activity. It is signed together with the others. */
export interface Ticket {
  /** The only call that the arguments are valid for, such as `update approve`. */
  readonly validFor: `${'workflow' | 'signal' | 'update' | 'activity'} ${string}`;
  readonly id: string;
  /** In milliseconds since the epoch. Continue-as-new keeps the time of the first execution. */
  readonly issuedAt: number;
  /** The starts that led to this call and that no activity has checked yet. */
  readonly starts?: readonly StartClaim[];
  /** The IDs of the signal and update tickets that were used before continue-as-new. */
  readonly used?: readonly string[];
}

/** Distinguishes an activity's result from its heartbeats, and from a completion without a payload. */
export interface ActivityResult {
  readonly resultOf: string;
  readonly value: unknown;
}

/** The global variable that enables the interceptors in the workflow bundle. */
export const enablingGlobal = 'rollgateRequiresTickets';

export function ticketIn(args: readonly unknown[], call: Ticket['validFor']): Ticket | undefined {
  const ticket = args.at(-1) as Ticket | null | undefined;
  return ticket?.validFor === call ? ticket : undefined;
}
