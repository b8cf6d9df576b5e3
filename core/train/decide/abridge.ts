import type { CalledTurn } from './roll-call.js';
import { progressOf, statusNow } from './turn.js';

const keptFailures = 30;

/**
 * A thousand clusters may fail, and their reasons would fill the state. Of all but the first only that is kept which decisions and
 * sums need: the rest is in their runs. Last in a decision, which has told the reasons by then.
 */
export function abridge(turn: CalledTurn): void {
  const whole = turn.notable.filter(({ name }) => {
    const { status, why } = progressOf(turn, name);
    return (status === 'failed' || status === 'refused') && why !== undefined;
  });
  const isSkipped = ({ name }: { name: string }): number => Number(statusNow(turn, name) === 'skipped');
  for (const { name } of whole.sort((a, b) => isSkipped(a) - isSkipped(b)).slice(keptFailures)) {
    const dropped = { why: undefined, runId: undefined, startedAt: undefined, tookMs: undefined };
    turn.progress.clusters[name] = { ...progressOf(turn, name), ...dropped };
  }
}
