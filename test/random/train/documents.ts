import { type ClusterSpec, WindowSpec } from '../../../core/spec.js';
import { ReleaseTrainSpec, type WaveSpec } from '../../../core/train/spec.js';
import { day, type Dice, hour } from './chance.js';

/* Generates random train and cluster files for the release train simulation, and random edits to them. */

/** The configuration that the operators maintain. */
export interface Documents {
  readonly spec: ReleaseTrainSpec;
  readonly clusters: readonly ClusterSpec[];
}

const windows = (...all: unknown[]): WindowSpec[] => all.map((each) => WindowSpec.parse(each));

const trainWindows = [
  undefined,
  windows({
    days: ['tue', 'wed', 'thu'],
    from: '10:00',
    to: '16:00',
    timezone: 'Europe/Berlin',
    reserve: '30m',
  }),
  windows({ from: '22:00', to: '05:00', timezone: 'America/New_York' }),
  windows({ days: ['wed', 'sat'], from: '20:00', to: '06:00', timezone: 'Europe/Berlin', reserve: '10m' }),
  windows(
    { days: ['mon', 'wed', 'fri'], from: '09:00', to: '14:00', timezone: 'Australia/Sydney' },
    { days: ['sun'], from: '08:00', to: '12:00', timezone: 'America/Los_Angeles' },
  ),
];

/** Each of these schedules overlaps each of `trainWindows` every week. */
const clusterWindows = [
  windows({ days: ['wed', 'thu', 'sun'], from: '00:00', to: '24:00', timezone: 'Asia/Tokyo' }),
  windows({ from: '06:00', to: '04:00', timezone: 'Europe/Berlin', reserve: '15m' }),
  windows({ from: '13:00', to: '12:00', timezone: 'Europe/London' }),
];

const dateOf = (time: number): string => new Date(time).toISOString().slice(0, 10);

const freeze = (dice: Dice, from: number) => ({
  from: dateOf(from),
  to: dateOf(from + dice.between(0, 3) * day),
  timezone: dice.oneOf(['UTC', 'Europe/Berlin', 'America/New_York']),
});

export function randomClusters(dice: Dice, count: number, start: number): ClusterSpec[] {
  const frozen = [freeze(dice, start + dice.between(0, 30) * day)];
  const products = dice.between(8, 60);
  return Array.from({ length: count }, (_, i) => ({
    name: i === 17 ? 'constructor' : `db-${i}`,
    system: 'model',
    settings: { edition: 0 },
    artifacts: {},
    routing: { kind: 'none' },
    labels: { tier: String(i % 7), product: `p${dice.between(1, products)}`, site: `s${dice.between(1, 9)}` },
    nodes: ['a', 'b', 'c'].map((id) => ({
      id,
      group: 'default',
      address: `${id}:1`,
      host: { kind: 'model' },
    })),
    ...(dice.chance(0.08) && { windows: dice.oneOf(clusterWindows) }),
    ...(dice.chance(0.02) && { freezes: frozen }),
  }));
}

export function randomTrain(
  dice: Dice,
  name: string,
  to: string,
  clusters: readonly ClusterSpec[],
  start: number,
): Documents {
  const tiers = Array.from({ length: dice.between(0, 4) }, (_, i) => ({ tier: String(i) }));
  const canaries = clusters.slice(0, dice.between(1, 3)).map((c) => c.name);
  const waves = [canaries, ...tiers, 'others'].map((members, i) => ({
    clusters: members,
    atOnce: i === 0 ? dice.between(1, 2) : dice.oneOf([1, 2, 3, 5, 8, 20]),
    apart: dice.oneOf([[], [], ['product'], ['product', 'site']]),
    soak: `${dice.oneOf([0, 2, 24, 72, 120])}h`,
    approval: dice.chance(0.3),
  }));
  const metrics = ['burn rate', 'errors'].slice(0, dice.between(0, 2)).map((metric) => ({
    name: metric,
    prometheus: 'http://prometheus.example',
    query: 'up',
    above: 2,
    for: dice.oneOf(['0s', '5m']),
  }));
  const spec = ReleaseTrainSpec.parse({
    name,
    to,
    waves,
    onHalt: dice.oneOf(['pause', 'finish']),
    halt: { failed: dice.oneOf([1, 1, 3, '1%', '5%']), metrics, ...(dice.chance(0.6) && { writeGap: '5s' }) },
    freezes: Array.from({ length: dice.between(0, 2) }, () =>
      freeze(dice, start + dice.between(0, 35) * day),
    ),
    notify: [{ slack: 'env:SLACK' }, { webhook: 'https://hooks.example/trains' }].slice(
      0,
      dice.between(1, 2),
    ),
    ...(dice.chance(0.5) && { deadline: dateOf(start + dice.between(14, 50) * day) }),
  });
  return { spec: { ...spec, windows: dice.oneOf(trainWindows) }, clusters };
}

/** Returns the documents with one random edit, which the train may reject. */
export function withRandomEdit(dice: Dice, { spec, clusters }: Documents, now: number): Documents {
  const [wave, cluster] = [dice.oneOf(spec.waves), dice.between(0, clusters.length - 1)];
  const inSpec = (to: Partial<ReleaseTrainSpec>) => ({ spec: { ...spec, ...to }, clusters });
  const inWave = (to: Partial<WaveSpec>) =>
    inSpec({ waves: spec.waves.map((w) => (w === wave ? { ...w, ...to } : w)) });
  const inClusters = (to: (c: ClusterSpec) => Partial<ClusterSpec>) => ({
    spec,
    clusters: clusters.map((c, i) => (i % 25 === cluster % 25 ? { ...c, ...to(c) } : c)),
  });
  const { upgrade } = spec;
  return dice.oneOf([
    () => inSpec({ windows: dice.oneOf(trainWindows) }),
    () => inSpec({ freezes: [...(spec.freezes ?? []), freeze(dice, now)] }),
    () => inSpec({ freezes: [] }),
    () => inSpec({ onHalt: dice.oneOf(['pause', 'finish'] as const) }),
    () => inSpec({ upgrade: { ...upgrade, accept: [...upgrade.accept, `risk-${upgrade.accept.length}`] } }),
    () => inWave({ atOnce: dice.between(1, 8) }),
    () => inWave({ soak: dice.between(0, 48) * hour }),
    () => inWave({ approval: !wave.approval }),
    () => inClusters(() => ({ windows: clusterWindows[cluster % clusterWindows.length] })),
    () => inClusters((c) => ({ settings: { edition: Number(c.settings['edition']) + 1 } })),
    () => inClusters((c) => ({ labels: { ...c.labels, tier: '6' } })),
  ])();
}

/** Returns the first wave that selects the cluster. */
export const waveOf = ({ waves }: ReleaseTrainSpec, { name, labels }: ClusterSpec): WaveSpec =>
  waves.find(
    ({ clusters }) =>
      clusters === 'others' ||
      (Array.isArray(clusters) ? clusters.includes(name) : clusters['tier'] === labels?.['tier']),
  ) as WaveSpec;
