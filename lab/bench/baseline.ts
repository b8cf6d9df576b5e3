import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { RunState } from '../../core/index.js';
import { createProbeRunner } from '../../activities/probe/runner.js';
import { createHosts } from '../../adapters/registry/hosts.js';
import { createSecretResolver } from '../../adapters/registry/secrets.js';
import { createSystems } from '../../adapters/registry/systems.js';
import { inCheckout } from '../checkout.js';
import { sampleContext } from '../postgres/sample-cluster.js';
import type { Sample, ScenarioSetup } from '../scenario/run.js';
import { formatDurations, median } from './figures.js';

/* Measures a run and the script that it is compared with, using the same write probe. */

const probeLoad = { writers: 8, interval: 20, timeout: 5000 };
/** The same load, as the `probe` field of a run. */
export const probeSettings = { writers: probeLoad.writers, interval: `${probeLoad.interval}ms` };

export interface Figures {
  /** The longest write gap. */
  readonly gapMs: number;
  /** The duration of the script, or the time from the first drain until the last node is upgraded. */
  readonly tookMs: number;
}

export function figuresOf(state: RunState): Figures {
  const starts = state.nodes.flatMap((n) => (n.startedAt === undefined ? [] : [Date.parse(n.startedAt)]));
  const ends = state.nodes.flatMap((n) => (n.endedAt === undefined ? [] : [Date.parse(n.endedAt)]));
  return {
    gapMs: state.writes?.writeGaps[0]?.ms ?? Number.NaN,
    tookMs: Math.max(...ends) - Math.min(...starts),
  };
}

/** Runs a script on a new cluster. */
export async function measureScript<S extends Sample>(
  make: ScenarioSetup<S>['make'],
  script: (sample: S) => Promise<void>,
): Promise<Figures> {
  const work = mkdtempSync(join(tmpdir(), 'rollgate-bench-'));
  chmodSync(work, 0o755);
  const sample = await make({ directory: join(work, 'cluster'), name: 'bench' });
  const { cluster } = sample;
  const systems = createSystems({ host: createHosts(), secrets: createSecretResolver() });
  const entry = inCheckout('dist/activities/probe/main.js');
  const probe = createProbeRunner({ system: systems, directory: join(work, 'artifacts'), entry });
  const ctx = { ...sampleContext, runId: 'bench' };
  try {
    await systems(cluster.system).scratch.create(cluster, ctx);
    await probe.start(cluster, ctx.runId, probeLoad, ctx);
    await delay(1000);
    const startedAt = performance.now();
    await script(sample);
    const tookMs = Math.round(performance.now() - startedAt);
    await delay(1000);
    await probe.stop(ctx.runId, ctx);
    const { writeGaps, lost } = await probe.ledger(cluster, ctx.runId, ctx);
    if (lost !== 0) throw new Error('the script lost writes');
    return { gapMs: writeGaps[0]?.ms ?? Number.NaN, tookMs };
  } finally {
    await probe.stop(ctx.runId, ctx);
    await sample.destroy();
    rmSync(work, { recursive: true, force: true });
  }
}

/** Formats one figure of a script's rounds and of rollgate's, with the ratio of the medians. */
export function formatComparison(
  figure: keyof Figures,
  rounds: { readonly script: readonly Figures[]; readonly rollgate: readonly Figures[] },
): string {
  const [script, rollgate] = [rounds.script.map((f) => f[figure]), rounds.rollgate.map((f) => f[figure])];
  const ratio = (median(rollgate) / median(script)).toFixed(2);
  return `  script     ${formatDurations(script)}\n  rollgate   ${formatDurations(rollgate)}\n  ratio      ${ratio}`;
}
