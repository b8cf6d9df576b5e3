import { checkSettings } from '../../core/hooks/configured-checks.js';
import type { CheckSpec } from '../../core/hooks/spec.js';
import type { CheckContext, CheckResult } from '../../core/hooks/state.js';
import { messageOf, type SecretResolver } from '../../core/index.js';
import { clipText } from '../../core/train/text.js';
import { sleepUnlessAborted } from '../../adapters/util/poll.js';
import { timeoutSignal } from '../../adapters/util/timeout-signal.js';
import { runCommand } from './command.js';
import { sendRequest } from './http.js';
import { queryMetric } from './prometheus.js';

type Attempt = CheckResult & { readonly retryAfterMs?: number };
type CheckArgs = [check: CheckSpec, context: CheckContext, secrets: SecretResolver, signal: AbortSignal];

/** Repeats a check until it passes or no further attempt can start in time, and returns the last result. */
export async function runCheck(...[check, context, secrets, signal]: CheckArgs): Promise<CheckResult> {
  const { timeout, interval } = checkSettings(check);
  const deadline = Date.now() + timeout;
  const limit = timeoutSignal(timeout, signal);
  let last: Attempt = { verdict: 'unknown', observed: 'the first attempt did not finish' };
  for (;;) {
    const attempt = await attemptCheck(check, context, secrets, limit).catch((error: unknown): Attempt => ({
      verdict: 'unknown',
      observed: messageOf(error),
    }));
    // The previous result is more informative than that of an interrupted attempt.
    if (limit.aborted) break;
    last = attempt;
    const pauseMs = Math.max(interval, last.retryAfterMs ?? 0);
    if (last.verdict === 'pass' || Date.now() + pauseMs >= deadline) break;
    if (!(await sleepUnlessAborted(pauseMs, limit))) break;
  }
  signal.throwIfAborted();
  return { verdict: last.verdict, observed: clipText(secrets.redact(last.observed), 500) };
}

const metricVerdicts = { fine: 'pass', bad: 'fail', unknown: 'unknown' } as const;

async function attemptCheck(...[check, context, secrets, signal]: CheckArgs): Promise<Attempt> {
  const { prometheus, http, command } = check;
  if (command) return runCommand(command, context, secrets, signal);
  if (prometheus) {
    const result = await queryMetric(prometheus.url, prometheus, secrets, signal);
    return { ...result, verdict: metricVerdicts[result.verdict] };
  }
  if (!http) throw new Error('this worker does not support the type of the check');
  const json = http.method === 'POST' ? JSON.stringify(context) : undefined;
  const request = { ...http, json, timeoutMs: checkSettings(check).timeout };
  const { ok, summary, retryAfterMs } = await sendRequest(request, secrets, signal);
  return { verdict: ok ? 'pass' : 'fail', observed: summary, retryAfterMs };
}
