import { z } from 'zod';
import { messageOf, type SecretResolver } from '../core/index.js';
import type { TrainPorts } from '../core/ports/train.js';
import { duration } from '../core/format.js';
import type { MetricVerdict } from '../core/train/decide/halt.js';
import type { MetricCheck } from '../core/train/spec.js';

const answerMs = 10_000;
/** Prometheus itself gives nothing for a series that is older than this; a cache before it may give an old answer, ms. */
const maxAge = 300_000;

/** https://prometheus.io/docs/prometheus/latest/querying/api/#instant-queries */
const Sample = z.tuple([z.number(), z.string()]);
const Answer = z.union([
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

/** One number of now is fine or bad. Everything else is not known: no answer, none, several, NaN, an old one. */
export const createMetric =
  (secrets: SecretResolver): TrainPorts['metric'] =>
  async (check, signal) => {
    try {
      const base = check.prometheus.replace(/\/+$/, '');
      const token = check.token === undefined ? undefined : await secrets.resolve(check.token);
      const response = await fetch(
        `${base}/api/v1/query?${new URLSearchParams({ query: check.query }).toString()}`,
        {
          headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
          signal: AbortSignal.any([signal, AbortSignal.timeout(answerMs)]),
        },
      );
      const text = await response.text();
      const answer = Answer.safeParse(text.startsWith('{') ? JSON.parse(text) : undefined).data;
      const found = answer
        ? verdictOf(check, answer)
        : unknown(`${base} did not return a valid Prometheus response (HTTP status ${response.status})`);
      return { ...found, observed: secrets.redact(found.observed) };
    } catch (error) {
      return unknown(
        secrets.redact(
          `could not query Prometheus: ${messageOf(error instanceof Error ? (error.cause ?? error) : error)}`,
        ),
      );
    }
  };

function verdictOf(
  { above = Infinity, below = -Infinity }: MetricCheck,
  answer: z.infer<typeof Answer>,
): MetricVerdict {
  if (answer.status === 'error') return unknown(`Prometheus returned an error: ${answer.error}`);
  // So a store of which a part is down tells that its answer is of the rest.
  if (answer.warnings.length > 0)
    return unknown(`Prometheus returned a warning: ${answer.warnings.join('; ')}`);
  const { data } = answer;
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
  const value = Number(text.replace('Inf', 'Infinity'));
  if (Number.isNaN(value) || text.trim() === '') return unknown(`the query returned ${text}`);
  if (Date.now() - seconds * 1000 > maxAge)
    return unknown(`the query result is older than ${duration(maxAge)}`);
  const shown = Number(value.toPrecision(4));
  if (value > above) return { verdict: 'bad', observed: `${shown}, above the limit of ${above}` };
  return value < below
    ? { verdict: 'bad', observed: `${shown}, below the limit of ${below}` }
    : { verdict: 'fine', observed: String(shown) };
}
