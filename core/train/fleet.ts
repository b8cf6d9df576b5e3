import { type Calendar, calendarOf, isAlwaysOpen } from '../schedule/calendar.js';
import type { ClusterSpec } from '../spec.js';
import { resolveConcurrency } from './concurrency.js';
import type { ReleaseTrainSpec, WaveSpec } from './spec.js';
import { getOwn, clustersPerPack, type TrainCluster, type TrainDocuments } from './state.js';
import { shortList } from './text.js';
import { runSettingsOf, kindOfTrain } from './operation.js';
import type { Mistake } from '../kinds/document.js';

type AddProblem = (path: Mistake['path'], message: string, remedy: string) => void;

type Labels = Readonly<Record<string, string>>;

const hasLabels = ({ labels = {} }: ClusterSpec, wanted: Labels = {}): boolean =>
  Object.entries(wanted).every(([name, value]) => getOwn(labels, name) === value);

const listedNames = ({ clusters }: WaveSpec): readonly string[] | undefined =>
  Array.isArray(clusters) ? clusters : undefined;

const matchesWave = (cluster: ClusterSpec, { clusters }: WaveSpec): boolean =>
  clusters === 'others' ||
  (Array.isArray(clusters) ? clusters.includes(cluster.name) : hasLabels(cluster, clusters));

export const isSelected = ({ only }: ReleaseTrainSpec, cluster: ClusterSpec): boolean =>
  (only.system ?? cluster.system) === cluster.system && hasLabels(cluster, only.labels);

/**
 * Applies `spec.only` and assigns each cluster to the first matching wave. A wave that lists names keeps
 * their order.
 */
function assignWaves(spec: ReleaseTrainSpec, documents: readonly ClusterSpec[]) {
  const { waves } = spec;
  const chosen = documents.filter((c) => isSelected(spec, c));
  const taken = waves.map((wave) => {
    const names = listedNames(wave) ?? [];
    const clusters = chosen.filter((c) => waves.find((first) => matchesWave(c, first)) === wave);
    return { wave, clusters: clusters.sort((a, b) => names.indexOf(a.name) - names.indexOf(b.name)) };
  });
  return { chosen, taken };
}

/** Describes the labels in use, to help the operator spot a typo in the requested ones. */
function describeLabels(clusters: readonly ClusterSpec[], requested: readonly string[]): string {
  const all = clusters.flatMap(({ labels = {} }) => Object.entries(labels));
  const matching = all.filter(([name]) => requested.includes(name));
  const areKnown = requested.every((name) => matching.some(([other]) => other === name));
  const entries = areKnown ? matching.map(([name, value]) => `${name}: ${value}`) : all.map(([name]) => name);
  return entries.length === 0
    ? 'the clusters have no labels'
    : `the labels in use are ${shortList([...new Set(entries)].sort(), 9)}`;
}

/**
 * Unmatched clusters and selectors are errors, because a mistyped label could otherwise put production
 * clusters into the wrong wave.
 */
export function fleetProblems(spec: ReleaseTrainSpec, documents: readonly ClusterSpec[]): Mistake[] {
  const { chosen } = assignWaves(spec, documents);
  const { only } = spec;
  const problems: Mistake[] = [];
  const add: AddProblem = (path, message, remedy) => void problems.push({ path, message, remedy });
  if (documents.length === 0)
    add(
      [],
      'the train has no Cluster documents',
      'Pass the cluster files or their directory, for example: -f clusters/',
    );
  else if (chosen.length === 0)
    add(
      ['only'],
      `no cluster matches spec.only (${documents.length} checked)${only.labels ? `; ${describeLabels(documents, Object.keys(only.labels))}` : ''}`,
      'Correct spec.only.system or spec.only.labels.',
    );
  if (chosen.length === 0) return problems;
  const systems = [...new Set(chosen.map((c) => c.system))];
  if (systems.length > 1)
    add(
      ['only'],
      `a train can include only one system, but the clusters run ${systems.join(' and ')}`,
      `Select one system, for example with only: { system: ${systems[0] ?? ''} }`,
    );
  const unmatched = chosen.filter((c) => !spec.waves.some((wave) => matchesWave(c, wave))).map((c) => c.name);
  if (unmatched.length > 0)
    add(
      ['waves'],
      `no wave matches ${shortList(unmatched)}`,
      'Add a final wave with { clusters: others }, or exclude unmatched clusters with spec.only.',
    );
  checkWaves(spec, documents, add);
  const metrics = spec.halt.metrics.map((m) => m.name);
  for (const [i, name] of metrics.entries())
    if (metrics.indexOf(name) < i)
      add(['halt', 'metrics', i, 'name'], `duplicate metric name ${name}`, 'Give each metric a unique name.');
  if (spec.halt.writeGap !== undefined && !runSettingsOf(spec).probe.enabled)
    add(
      ['halt', 'writeGap'],
      'halt.writeGap requires the write probe, which is disabled',
      `Set ${kindOfTrain(spec).train.key}.probe.enabled to true, or remove halt.writeGap.`,
    );
  return problems;
}

function checkWaves(spec: ReleaseTrainSpec, documents: readonly ClusterSpec[], add: AddProblem): void {
  const { chosen, taken } = assignWaves(spec, documents);
  for (const [i, { wave, clusters }] of taken.entries()) {
    const path = ['waves', i];
    if (spec.waves.findIndex((w) => w.name === wave.name) < i)
      add([...path, 'name'], `duplicate wave name ${wave.name}`, 'Give each wave a unique name.');
    for (const name of listedNames(wave) ?? []) {
      const earlier = taken.slice(0, i).find((t) => t.clusters.some((c) => c.name === name))?.wave.name;
      if (earlier !== undefined)
        add(
          [...path, 'clusters'],
          `cluster ${name} already belongs to the earlier wave ${earlier}`,
          'List the cluster in only one wave, and make sure that no earlier wave matches its labels.',
        );
      else if (!chosen.some((c) => c.name === name)) {
        const reason = documents.some((c) => c.name === name)
          ? 'is excluded by spec.only'
          : 'has no Cluster document';
        add(
          [...path, 'clusters'],
          `cluster ${name} ${reason}`,
          'Check the cluster name, pass its cluster file, and make sure that the cluster matches spec.only.',
        );
      }
    }
    if (clusters.length === 0 && wave.clusters !== 'others' && !listedNames(wave)) {
      const earlierWaves = taken
        .filter((t) => t.clusters.some((c) => matchesWave(c, wave)))
        .map((t) => t.wave.name);
      const [reason, remedy] =
        earlierWaves.length > 0
          ? [
              `all matching clusters belong to an earlier wave (${shortList(earlierWaves)})`,
              'Each cluster belongs to the first wave that matches it. Move this wave up, or narrow the selection of the earlier waves.',
            ]
          : [
              describeLabels(chosen, Object.keys(wave.clusters)),
              'Correct the labels in the wave, or metadata.labels in the cluster files.',
            ];
      add([...path, 'clusters'], `wave ${wave.name} has no clusters: ${reason}`, remedy);
    }
    for (const label of wave.apart) {
      const unlabeled = clusters
        .filter((c) => getOwn(c.labels ?? {}, label) === undefined)
        .map((c) => c.name);
      if (unlabeled.length > 0)
        add(
          [...path, 'apart'],
          `label ${label} is missing from ${shortList(unlabeled)}`,
          'Add the label to metadata.labels of every cluster in the wave. The train uses it to determine which clusters must not be upgraded concurrently.',
        );
    }
  }
}

/**
 * Workers of earlier releases know only these two keys, and would treat any other train as a rolling upgrade.
 * Without `upgrade`, they reject the workflow's input and cannot make a decision.
 */
const unusableByOlderWorkers = (spec: ReleaseTrainSpec): ReleaseTrainSpec =>
  ['upgrade', 'maintenance'].includes(kindOfTrain(spec).train.key)
    ? spec
    : ({ ...spec, upgrade: undefined } as unknown as ReleaseTrainSpec);

/** The documents must have no {@link fleetProblems}. */
export function trainDocuments(
  spec: ReleaseTrainSpec,
  documents: readonly ClusterSpec[],
  { digest, pack }: { digest(text: string): string; pack(clusters: readonly ClusterSpec[]): string },
): TrainDocuments {
  const { taken } = assignWaves(spec, documents);
  const all = taken.flatMap(({ wave, clusters }) => clusters.map((cluster) => ({ wave, cluster })));
  const antiAffinityLabels = [...new Set(spec.waves.flatMap((w) => w.apart))];
  const calendars = new Map<string, { readonly index: number; readonly calendar: Calendar }>();
  const clusters = all.map(({ wave, cluster }): TrainCluster => {
    const calendar = calendarOf(cluster);
    const key = JSON.stringify(calendar);
    if (!isAlwaysOpen(calendar) && !calendars.has(key))
      calendars.set(key, { index: calendars.size, calendar });
    const apart = antiAffinityLabels.flatMap((label) => {
      const value = getOwn(cluster.labels ?? {}, label);
      return value === undefined ? [] : [`${label}=${value}`];
    });
    // A changed digest invalidates the cluster's approval. Labels and calendars affect only when it is
    // upgraded.
    const bare = { ...cluster, labels: undefined, windows: undefined, freezes: undefined };
    return {
      name: cluster.name,
      wave: wave.name,
      nodes: cluster.nodes.length,
      digest: digest(JSON.stringify(bare)).slice(0, 10),
      ...(apart.length > 0 && { apart }),
      ...(calendars.has(key) && { calendar: calendars.get(key)?.index }),
    };
  });
  return {
    spec: {
      ...unusableByOlderWorkers(spec),
      waves: taken.map((entry) => resolveConcurrency(entry.wave, entry.clusters.length)),
    },
    fleet: {
      system: all[0]?.cluster.system ?? '',
      clusters,
      calendars: [...calendars.values()].map((c) => c.calendar),
    },
    packs: Array.from({ length: Math.ceil(all.length / clustersPerPack) }, (_, i) =>
      pack(all.slice(i * clustersPerPack, (i + 1) * clustersPerPack).map((entry) => entry.cluster)),
    ),
  };
}
