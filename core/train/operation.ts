import { allKinds, runKinds } from '../kinds/registry.js';
import type { RunSettings } from '../spec.js';
import type { RunKind } from '../kinds/kind.js';

/** A train's spec or plan. */
type Source = Readonly<Record<'to', string>>;

type TrainKind = RunKind & Required<Pick<RunKind, 'train'>>;

export const trainKinds = allKinds.filter((kind): kind is TrainKind => kind.train !== undefined);

/** The train's own `to` selects this kind, because its settings have defaults and are always present. */
export const defaultKind: TrainKind = runKinds.RollingUpgrade;

export const explicitKinds = trainKinds.filter(({ name }) => name !== defaultKind.name);

export const kindsIn = (spec: object) => explicitKinds.filter(({ train }) => Reflect.get(spec, train.key));

export const kindOfTrain = (spec: object) => kindsIn(spec)[0] ?? defaultKind;

export const runSettingsOf = (spec: Source) =>
  ({ ...(spec.to && { to: spec.to }), ...Reflect.get(spec, kindOfTrain(spec).train.key) }) as RunSettings;

export const operationOf = (spec: Source) => kindOfTrain(spec).train.describe(runSettingsOf(spec));

export const trainTarget = (spec: Source): string => operationOf(spec).target;

export const wordsOf = (spec: Source) => operationOf(spec).words;

export const describeGoal = (spec: Source, clusters: string): string => operationOf(spec).goal(clusters);

export function describeVersions(spec: Source, from: string): string {
  const { version } = operationOf(spec);
  return version === undefined ? 'unchanged' : `${from} → ${version}`;
}
