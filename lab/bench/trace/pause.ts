import { SwitchoverSpec } from '../../../core/kinds/switchover/spec.js';
import { createSampleCluster } from '../../postgres/cluster.js';
import { runOn } from '../../scenario/run.js';
import { figuresOf, probeSettings } from '../baseline.js';
import { formatDurations, median } from '../figures.js';
import { requireCompleted, withoutFaults, withTemporal } from '../stage.js';
import { countSequential, type Span } from './spans.js';
import { traceRun } from './trace.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 5);

interface Pause {
  readonly gapMs: number;
  readonly requests: number;
  readonly attempts: number;
}

/** Compares the write pause of a switchover in a small and a large PostgreSQL cluster. */
export async function benchPause(): Promise<void> {
  const results = [3, 30].map((nodes) => ({ nodes, pauses: new Array<Pause>() }));
  await withTemporal(async () => {
    for (let round = 1; round <= rounds; round++)
      for (const { nodes, pauses } of results) {
        pauses.push(await measure(nodes));
        console.error(`round ${round}, ${nodes} nodes: ${JSON.stringify(pauses.at(-1))}`);
      }
  });
  for (const { nodes, pauses } of results)
    console.log(`${nodes} nodes
  write gap             ${formatDurations(pauses.map(({ gapMs }) => gapMs))}
  sequential requests   ${median(pauses.map(({ requests }) => requests))}
  most attempts         ${Math.max(...pauses.map(({ attempts }) => attempts))}`);
}

async function measure(nodes: number): Promise<Pause> {
  const fields = { name: 's', soak: '0ms', probe: probeSettings };
  const { state, spans } = await traceRun(() =>
    runOn(
      {
        make: (where) => createSampleCluster({ ...where, nodes }),
        start: (client, cluster) =>
          client.startRun({
            cluster,
            switchover: SwitchoverSpec.parse({ ...fields, cluster: cluster.name }),
          }),
      },
      withoutFaults,
    ).then(requireCompleted),
  );
  const steps = (kind: string): Span[] => spans.filter((s) => s.kind === 'step' && s.what === kind);
  const [[fence], [promote]] = [steps('fence'), steps('promote')];
  if (!fence || !promote) throw new Error('the trace has no switchover');
  return {
    gapMs: figuresOf(state).gapMs,
    requests: countSequential(stagesOf(spans, fence.from, promote.to), { from: fence.from, to: promote.to }),
    attempts: steps('fence').length,
  };
}

/**
 * Merges the requests with the same text within each step, whether they poll one node or go to all nodes at once.
 * A busy host would otherwise make concurrent requests appear sequential.
 */
function stagesOf(spans: readonly Span[], from: number, to: number): Span[] {
  const steps = spans.filter((s) => s.kind === 'step');
  const first = new Map<string, Span>();
  for (const span of spans.filter((s) => s.from >= from && s.to <= to).sort((a, b) => a.from - b.from)) {
    const key = `${steps.find((step) => step.from <= span.from && span.from < step.to)?.what ?? ''} ${span.what}`;
    if (!first.has(key)) first.set(key, span);
  }
  return [...first.values()];
}
