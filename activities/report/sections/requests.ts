import type { Summary } from '../summary-schema.js';

type Request = Summary['decisions'][number];

/** Lists the start of a run and the requests that it received, for the text and HTML reports. */
export const requestsOf = ({ run, starter, decisions }: Summary): readonly Request[] =>
  starter
    ? [{ ...starter, action: 'start', at: run.startedAt, reason: '', accepted: true }, ...decisions]
    : decisions;

/**
 * Labels a name as verified if its request had a valid signature. The label comes first, because an unverified sender
 * chooses the name freely. An expired approval has no sender to verify: the run records it as "rollgate".
 */
export const formatSender = ({ action, by, verified }: Request): string =>
  action === 'approval-expired' ? by : `[${verified === true ? 'verified' : 'unverified'}] ${by}`;
