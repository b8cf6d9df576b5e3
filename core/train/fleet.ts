import { type Calendar, calendarOf, isAlwaysOpen } from '../schedule/calendar.js';
import type { ClusterSpec } from '../spec.js';
import type { ReleaseTrainSpec, WaveSpec } from './spec.js';
import { own, perPack, type TrainCluster, type TrainDocuments } from './state.js';
import { some } from './words.js';

/** What is wrong between a train and its clusters; `path` leads to the key below its `spec`. */
export interface FleetProblem {
  readonly path: readonly (string | number)[];
  readonly message: string;
  readonly remedy: string;
}

type AddProblem = (path: FleetProblem['path'], message: string, remedy: string) => void;

type Labels = Readonly<Record<string, string>>;

const hasAll = ({ labels = {} }: ClusterSpec, wanted: Labels = {}): boolean =>
  Object.entries(wanted).every(([name, value]) => own(labels, name) === value);

const namesIn = ({ clusters }: WaveSpec): readonly string[] | undefined =>
  Array.isArray(clusters) ? clusters : undefined;

const fits = (cluster: ClusterSpec, { clusters }: WaveSpec): boolean =>
  clusters === 'others' ||
  (Array.isArray(clusters) ? clusters.includes(cluster.name) : hasAll(cluster, clusters));

/** The clusters that a train takes, wave by wave; those of a list in its order. */
function wavesOf({ only, waves }: ReleaseTrainSpec, given: readonly ClusterSpec[]) {
  const chosen = given.filter((c) => (only.system ?? c.system) === c.system && hasAll(c, only.labels));
  const taken = waves.map((wave) => {
    const names = namesIn(wave) ?? [];
    const clusters = chosen.filter((c) => waves.find((first) => fits(c, first)) === wave);
    return { wave, clusters: clusters.sort((a, b) => names.indexOf(a.name) - names.indexOf(b.name)) };
  });
  return { chosen, taken };
}

/** What the clusters have in place of the labels that were asked for: a typing error shows beside it. */
function labelsOf(clusters: readonly ClusterSpec[], asked: readonly string[]): string {
  const all = clusters.flatMap(({ labels = {} }) => Object.entries(labels));
  const alike = all.filter(([name]) => asked.includes(name));
  const areKnown = asked.every((name) => alike.some(([other]) => other === name));
  const told = areKnown ? alike.map(([name, value]) => `${name}: ${value}`) : all.map(([name]) => name);
  return told.length === 0
    ? 'the clusters have no labels'
    : `the labels in use are ${some([...new Set(told)].sort(), 9)}`;
}

/** Nothing is left out silently: a mistyped label would else take production into the first wave that is left. */
export function fleetProblems(spec: ReleaseTrainSpec, given: readonly ClusterSpec[]): FleetProblem[] {
  const { chosen } = wavesOf(spec, given);
  const { only } = spec;
  const found: FleetProblem[] = [];
  const add: AddProblem = (path, message, remedy) => void found.push({ path, message, remedy });
  if (given.length === 0)
    add(
      [],
      'the train has no Cluster documents',
      'Pass the cluster files or their directory, for example: -f clusters/',
    );
  else if (chosen.length === 0)
    add(
      ['only'],
      `no cluster matches spec.only (${given.length} checked)${only.labels ? `; ${labelsOf(given, Object.keys(only.labels))}` : ''}`,
      'Correct spec.only.system or spec.only.labels.',
    );
  if (chosen.length === 0) return found;
  const systems = [...new Set(chosen.map((c) => c.system))];
  if (systems.length > 1)
    add(
      ['only'],
      `a train can upgrade only one system, but the clusters run ${systems.join(' and ')}`,
      `Select one system, for example with only: { system: ${systems[0] ?? ''} }`,
    );
  const stray = chosen.filter((c) => !spec.waves.some((wave) => fits(c, wave))).map((c) => c.name);
  if (stray.length > 0)
    add(
      ['waves'],
      `no wave matches ${some(stray)}`,
      'Add a final wave with { clusters: others }, or exclude unmatched clusters with spec.only.',
    );
  checkWaves(spec, given, add);
  const metrics = spec.halt.metrics.map((m) => m.name);
  for (const [i, name] of metrics.entries())
    if (metrics.indexOf(name) < i)
      add(['halt', 'metrics', i, 'name'], `duplicate metric name ${name}`, 'Give each metric a unique name.');
  if (spec.halt.writeGap !== undefined && !spec.upgrade.probe.enabled)
    add(
      ['halt', 'writeGap'],
      'halt.writeGap requires the write probe, which is disabled',
      'Set upgrade.probe.enabled to true, or remove halt.writeGap.',
    );
  return found;
}

/** Checks the name, the cluster selection and the anti-affinity labels of each wave. */
function checkWaves(spec: ReleaseTrainSpec, given: readonly ClusterSpec[], add: AddProblem): void {
  const { chosen, taken } = wavesOf(spec, given);
  for (const [i, { wave, clusters }] of taken.entries()) {
    const at = ['waves', i];
    if (spec.waves.findIndex((w) => w.name === wave.name) < i)
      add([...at, 'name'], `duplicate wave name ${wave.name}`, 'Give each wave a unique name.');
    for (const name of namesIn(wave) ?? []) {
      const earlier = taken.slice(0, i).find((t) => t.clusters.some((c) => c.name === name))?.wave.name;
      if (earlier !== undefined)
        add(
          [...at, 'clusters'],
          `cluster ${name} already belongs to the earlier wave ${earlier}`,
          'List the cluster in only one wave, and make sure that no earlier wave matches its labels.',
        );
      else if (!chosen.some((c) => c.name === name)) {
        const why = given.some((c) => c.name === name)
          ? 'is excluded by spec.only'
          : 'has no Cluster document';
        add(
          [...at, 'clusters'],
          `cluster ${name} ${why}`,
          'Check the cluster name, pass its cluster file, and make sure that the cluster matches spec.only.',
        );
      }
    }
    if (clusters.length === 0 && wave.clusters !== 'others' && !namesIn(wave)) {
      const before = taken.filter((t) => t.clusters.some((c) => fits(c, wave))).map((t) => t.wave.name);
      const [why, remedy] =
        before.length > 0
          ? [
              `all matching clusters belong to an earlier wave (${some(before)})`,
              'Each cluster belongs to the first wave that matches it. Move this wave up, or narrow the selection of the earlier waves.',
            ]
          : [
              labelsOf(chosen, Object.keys(wave.clusters)),
              'Correct the labels in the wave, or metadata.labels in the cluster files.',
            ];
      add([...at, 'clusters'], `wave ${wave.name} has no clusters: ${why}`, remedy);
    }
    for (const label of wave.apart) {
      const without = clusters.filter((c) => own(c.labels ?? {}, label) === undefined).map((c) => c.name);
      if (without.length > 0)
        add(
          [...at, 'apart'],
          `label ${label} is missing from ${some(without)}`,
          'Add the label to metadata.labels of every cluster in the wave. The train uses it to determine which clusters must not be upgraded concurrently.',
        );
    }
  }
}

/** Of a train without {@link fleetProblems}. */
export function trainDocuments(
  spec: ReleaseTrainSpec,
  given: readonly ClusterSpec[],
  { digest, pack }: { digest(text: string): string; pack(clusters: readonly ClusterSpec[]): string },
): TrainDocuments {
  const all = wavesOf(spec, given).taken.flatMap(({ wave, clusters }) =>
    clusters.map((cluster) => ({ wave, cluster })),
  );
  const apartBy = [...new Set(spec.waves.flatMap((w) => w.apart))];
  const calendars = new Map<string, { readonly index: number; readonly calendar: Calendar }>();
  const clusters = all.map(({ wave, cluster }): TrainCluster => {
    const calendar = calendarOf(cluster);
    const key = JSON.stringify(calendar);
    if (!isAlwaysOpen(calendar) && !calendars.has(key))
      calendars.set(key, { index: calendars.size, calendar });
    const apart = apartBy.flatMap((label) => {
      const value = own(cluster.labels ?? {}, label);
      return value === undefined ? [] : [`${label}=${value}`];
    });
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
    spec,
    fleet: {
      system: all[0]?.cluster.system ?? '',
      clusters,
      calendars: [...calendars.values()].map((c) => c.calendar),
    },
    packs: Array.from({ length: Math.ceil(all.length / perPack) }, (_, i) =>
      pack(all.slice(i * perPack, (i + 1) * perPack).map((each) => each.cluster)),
    ),
  };
}
