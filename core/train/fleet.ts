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
    ? 'no cluster has a label'
    : `the clusters have the labels ${some([...new Set(told)].sort(), 9)}`;
}

/** Nothing is left out silently: a mistyped label would else take production into the first wave that is left. */
export function fleetProblems(spec: ReleaseTrainSpec, given: readonly ClusterSpec[]): FleetProblem[] {
  const { chosen, taken } = wavesOf(spec, given);
  const { only } = spec;
  const found: FleetProblem[] = [];
  const add = (path: FleetProblem['path'], message: string, remedy: string) =>
    void found.push({ path, message, remedy });
  if (given.length === 0)
    add([], 'no Cluster document is given', 'Name their files or their folder: -f clusters/');
  else if (chosen.length === 0)
    add(
      ['only'],
      `none of the ${given.length} clusters that are given fits${only.labels ? `; ${labelsOf(given, Object.keys(only.labels))}` : ''}`,
      'Correct system and labels.',
    );
  if (chosen.length === 0) return found;
  const systems = [...new Set(chosen.map((c) => c.system))];
  if (systems.length > 1)
    add(
      ['only'],
      `the clusters are of ${systems.join(' and ')}, and a train has one version`,
      `Say which: only: { system: ${systems[0] ?? ''} }`,
    );
  const stray = chosen.filter((c) => !spec.waves.some((wave) => fits(c, wave))).map((c) => c.name);
  if (stray.length > 0)
    add(
      ['waves'],
      `no wave takes ${some(stray)}`,
      'Add a last wave { clusters: others }, or leave them out by only.',
    );
  for (const [i, { wave, clusters }] of taken.entries()) {
    const at = ['waves', i];
    if (spec.waves.findIndex((w) => w.name === wave.name) < i)
      add([...at, 'name'], `two waves are called ${wave.name}`, 'Give each its own name.');
    for (const name of namesIn(wave) ?? []) {
      const earlier = taken.slice(0, i).find((t) => t.clusters.some((c) => c.name === name))?.wave.name;
      if (earlier !== undefined)
        add(
          [...at, 'clusters'],
          `${name} is taken by the wave ${earlier} before`,
          'Name it in one wave, or let the earlier one not fit it.',
        );
      else if (!chosen.some((c) => c.name === name)) {
        const why = given.some((c) => c.name === name) ? 'is left out by only' : 'has no Cluster document';
        add([...at, 'clusters'], `${name} ${why}`, 'Give its file, or correct the name.');
      }
    }
    if (clusters.length === 0 && wave.clusters !== 'others' && !namesIn(wave)) {
      const before = taken.filter((t) => t.clusters.some((c) => fits(c, wave))).map((t) => t.wave.name);
      const [why, remedy] =
        before.length > 0
          ? [
              `those that fit are taken before, by ${some(before)}`,
              'The first wave that fits takes a cluster: put this one earlier, or let the earlier ones take less.',
            ]
          : [
              labelsOf(chosen, Object.keys(wave.clusters)),
              'Correct its labels, or those in metadata.labels of the clusters.',
            ];
      add([...at, 'clusters'], `the wave ${wave.name} takes no cluster: ${why}`, remedy);
    }
    for (const label of wave.apart) {
      const without = clusters.filter((c) => own(c.labels ?? {}, label) === undefined).map((c) => c.name);
      if (without.length > 0)
        add(
          [...at, 'apart'],
          `the label ${label} is missing in ${some(without)}`,
          'Give it to every cluster of the wave: nobody knows else what they must be kept apart from.',
        );
    }
  }
  const metrics = spec.halt.metrics.map((m) => m.name);
  for (const [i, name] of metrics.entries())
    if (metrics.indexOf(name) < i)
      add(['halt', 'metrics', i, 'name'], `two metrics are called ${name}`, 'Give each its own name.');
  if (spec.halt.writeGap !== undefined && !spec.upgrade.probe.enabled)
    add(
      ['halt', 'writeGap'],
      'without the probe no write gap is measured',
      'Leave upgrade.probe.enabled on, or this limit out.',
    );
  return found;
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
      ...{ name: cluster.name, wave: wave.name, nodes: cluster.nodes.length },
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
