import type { RunSpec } from '../../../core/index.js';
import type { Pair } from '../../../core/kinds/major-upgrade/migration.js';
import {
  cluster,
  entry,
  fields,
  flag,
  inert,
  type KeysOf,
  label,
  listOf,
  nested,
  number,
  objectOr,
  type Rule,
  text,
  word,
} from './rule.js';
import type { RunSettings } from '../../../core/spec.js';
import type { RunKind } from '../../../core/kinds/kind.js';
import { kindActivities } from '../../kinds/registry.js';
import { allKinds, type RunKinds } from '../../../core/kinds/registry.js';
import type { KindName } from '../../../core/kinds/states.js';

export const probe = fields<RunSettings['probe']>({
  enabled: flag,
  writers: number,
  interval: number,
  timeout: number,
});

const sharedFields: Record<keyof RunSettings | 'cluster', Rule> = {
  checks: listOf(entry('check')),
  notify: listOf(entry('notification target')),
  probe,
  name: label,
  cluster: word,
  onFailure: word,
  timeouts: nested(number),
  poll: number,
  soak: number,
  maxLag: number,
  maxObservationAge: number,
  accept: listOf(text),
  approvals: inert,
  windows: inert,
  freezes: inert,
};

export const documentRule = ({ name }: RunKind): Rule =>
  fields({ ...sharedFields, ...kindActivities[name].document });

const documentRules = Object.fromEntries(allKinds.map((kind) => [kind.document, documentRule(kind)]));

/**
 * The clusters come first, because a document can use their checks and notification targets. Data directories and
 * pinned artifacts belong to the first of them.
 */
export const runSpecRules: Readonly<Record<KeysOf<RunSpec> | 'pair', Rule>> = {
  cluster,
  pair: fields<Pair>({ source: cluster, destination: cluster }),
  destination: cluster,
  // The stages of a pipeline are runs, and those of a cluster formation are names.
  stages: listOf(objectOr((...args) => fields(runSpecRules)(...args), word)),
  ...(documentRules as Record<RunKinds[KindName]['document'], Rule>),
};
