import type { Summary } from './summary-schema.js';

type Request = Summary['decisions'][number];

/** Lists the start of a run and the requests that it received, for the text and HTML reports. */
export const requestsOf = ({ run, starter, decisions }: Summary): readonly Request[] =>
  starter
    ? [{ ...starter, action: 'start', at: run.startedAt, reason: '', accepted: true }, ...decisions]
    : decisions;

/** The label precedes the name, which an unverified sender chooses freely. */
export const formatSender = ({ action, by, verified }: Request): string =>
  action === 'approval-expired' ? by : `[${verified === true ? 'verified' : 'unverified'}] ${by}`;
