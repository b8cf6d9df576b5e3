import { z } from 'zod';
import { messageOf, type SecretResolver } from '../core/index.js';
import type { TrainPorts } from '../core/ports/train.js';
import { duration } from '../core/format.js';
import type { MetricVerdict } from '../core/train/decide/halt.js';
import type { MetricCheck } from '../core/train/spec.js';

const requestTimeoutMs = 10_000;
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

/**
 * Creates the function that evaluates a release train's metric check with a Prometheus query. A single recent
 * number is compared with the limits. An error, an empty or stale result, several series or NaN yields
 * `unknown`.
 */
export const createMetric =
  (secrets: SecretResolver): TrainPorts['metric'] =>
  async (check, signal) => {
    try {
      const base = check.prometheus.replace(/\/+$/, '');
      const token = check.token === undefined ? undefined : await secrets.resolve(check.token);
      const url = `${base}/api/v1/query?${new URLSearchParams({ query: check.query }).toString()}`;
      const response = await fetch(url, {
        headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
        signal: AbortSignal.any([signal, AbortSignal.timeout(requestTimeoutMs)]),
      });
      const text = await response.text();
      const body = QueryResponse.safeParse(text.startsWith('{') ? JSON.parse(text) : undefined).data;
      const verdict = body
        ? evaluate(check, body)
        : unknown(`${base} did not return a valid Prometheus response (HTTP status ${response.status})`);
      return { ...verdict, observed: secrets.redact(verdict.observed) };
    } catch (error) {
      const cause = error instanceof Error ? (error.cause ?? error) : error;
      return unknown(secrets.redact(`could not query Prometheus: ${messageOf(cause)}`));
    }
  };

function evaluate(
  { above = Infinity, below = -Infinity }: MetricCheck,
  body: z.infer<typeof QueryResponse>,
): MetricVerdict {
  if (body.status === 'error') return unknown(`Prometheus returned an error: ${body.error}`);
  // A distributed store uses warnings to report a partial response.
  if (body.warnings.length > 0) return unknown(`Prometheus returned a warning: ${body.warnings.join('; ')}`);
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
