import { z } from 'zod';
import { messageOf, type SecretResolver } from '../../core/index.js';
import type { TrainPorts } from '../../core/ports/train.js';
import { duration } from '../../core/format.js';
import type { MetricVerdict } from '../../core/train/decide/halt.js';
import type { MetricQuery } from '../../core/hooks/spec.js';
import { sendRequest } from './http.js';

/**
 * The maximum age of a result. Prometheus omits older series, but a caching proxy can return a stale
 * response.
 */
const maxAgeMs = 300_000;

/**
 * A Unix timestamp and a value. See
 * https://prometheus.io/docs/prometheus/latest/querying/api/#instant-queries.
 */
const Sample = z.tuple([z.number(), z.string()]);
const QueryResponse = z.union([
  z.object({ status: z.literal('error'), error: z.string() }),
  z.object({
    status: z.literal('success'),
    warnings: z.array(z.string()).default([]),
    data: z.union([
      z.object({ resultType: z.literal('scalar'), result: Sample }),
      z.object({ resultType: z.literal('vector'), result: z.array(z.object({ value: Sample.optional() })) }),
      z.object({ resultType: z.enum(['matrix', 'string']) }),
    ]),
  }),
]);

const unknown = (observed: string): MetricVerdict => ({ verdict: 'unknown', observed });

/** An error, an empty or stale result, several series or NaN yields `unknown`. */
export async function queryMetric(
  server: string,
  metric: MetricQuery,
  secrets: SecretResolver,
  signal: AbortSignal,
): Promise<MetricVerdict & { readonly retryAfterMs?: number }> {
  const { query, token, basicAuth } = metric;
  const base = server.replace(/\/+$/, '');
  const url = `${base}/api/v1/query?${new URLSearchParams({ query }).toString()}`;
  try {
    // Redirects are safe here, because a login page does not parse as a query result.
    const request = { url, token, basicAuth, followsRedirects: true, hasPublicUrl: true };
    const { body, summary, retryAfterMs } = await sendRequest(request, secrets, signal);
    const response = QueryResponse.safeParse(body.startsWith('{') ? JSON.parse(body) : undefined).data;
    const { verdict, observed } = response
      ? evaluate(metric, response)
      : unknown(`${base} did not return a valid Prometheus response (${summary})`);
    return { verdict, observed: secrets.redact(observed), retryAfterMs };
  } catch (error) {
    return unknown(secrets.redact(`could not query Prometheus: ${messageOf(error)}`));
  }
}

/** A failed result is repeated until `Retry-After` expires. */
export function createMetric(secrets: SecretResolver): TrainPorts['metric'] {
  const throttled = new Map<string, MetricVerdict>();
  return async (check, signal) => {
    const key = JSON.stringify(check);
    const previous = throttled.get(key);
    if (previous) return previous;
    const { retryAfterMs, ...result } = await queryMetric(check.prometheus, check, secrets, signal);
    if (retryAfterMs !== undefined) {
      throttled.set(key, result);
      setTimeout(() => throttled.delete(key), retryAfterMs).unref();
    }
    return result;
  };
}

function evaluate(
  { above = Infinity, below = -Infinity }: MetricQuery,
  body: z.infer<typeof QueryResponse>,
): MetricVerdict {
  if (body.status === 'error') return unknown(`Prometheus returned an error: ${body.error}`);
  // A distributed store uses warnings to report a partial response. Prometheus 2.48 to 2.53 also list
  // harmless hints there.
  const warnings = body.warnings.filter((warning) => !warning.startsWith('PromQL info:'));
  if (warnings.length > 0) return unknown(`Prometheus returned a warning: ${warnings.join('; ')}`);
  const { data } = body;
  if (!('result' in data))
    return unknown(`the query returned a ${data.resultType} instead of a single number`);
  const samples = data.resultType === 'scalar' ? [data.result] : data.result.map((series) => series.value);
  if (samples.length === 0)
    return unknown(
      'the query returned no data; the series may be missing, stale, or filtered out by a comparison in the query',
    );
  if (samples.length > 1)
    return unknown(
      `the query returned ${samples.length} series instead of one; aggregate them with max() or sum()`,
    );
  const [seconds = 0, text = 'no numeric value'] = samples[0] ?? [];
  // Prometheus writes infinite values as `+Inf` and `-Inf`.
  const value = Number(text.replace('Inf', 'Infinity'));
  if (Number.isNaN(value) || text.trim() === '') return unknown(`the query returned ${text}`);
  if (Date.now() - seconds * 1000 > maxAgeMs)
    return unknown(`the query result is older than ${duration(maxAgeMs)}`);
  const rounded = Number(value.toPrecision(4));
  if (value > above) return { verdict: 'bad', observed: `${rounded}, above the limit of ${above}` };
  return value < below
    ? { verdict: 'bad', observed: `${rounded}, below the limit of ${below}` }
    : { verdict: 'fine', observed: String(rounded) };
}
