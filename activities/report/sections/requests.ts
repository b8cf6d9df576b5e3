import type { Summary } from '../summary-schema.js';
import { type Content, bold, section, table } from '../blocks.js';
import { stepName } from '../../../core/plan/step-name.js';
import { formatClock } from '../format.js';

type Request = Summary['decisions'][number];

const requestsOf = ({ run, starter, decisions }: Summary): readonly Request[] =>
  starter
    ? [{ ...starter, action: 'start', at: run.startedAt, reason: '', accepted: true }, ...decisions]
    : decisions;

/**
 * The label comes first, because an unverified sender chooses the name freely. An expired approval has no
 * sender to verify: the run records it as "rollgate".
 */
const formatSender = ({ action, by, verified }: Request): string =>
  action === 'approval-expired' ? by : `[${verified === true ? 'verified' : 'unverified'}] ${by}`;

export function requestsSection(summary: Summary): Content {
  const { faults } = summary;
  const requests = requestsOf(summary).map((request) => {
    const { at, action, step = '', reason, accepted, note } = request;
    return {
      at,
      Action: [bold(action), step && ` ${stepName(step)}`],
      Origin: formatSender(request),
      Details: [reason, !accepted && [reason && ' ', bold('request rejected')], note && ` (${note})`],
    };
  });
  const injected = faults.map(({ at, kind, during }) => ({
    at,
    Action: bold(kind),
    Origin: 'injected',
    Details: `during ${during}`,
  }));
  const rows = [...requests, ...injected]
    .sort((a, b) => Date.parse(a.at) - Date.parse(b.at))
    .map(({ at, ...cells }) => ({ Time: formatClock(at), ...cells }));
  const title = faults.length > 0 ? 'Requests and injected faults' : 'Requests';
  return section(title, table(rows, ['Details']));
}
