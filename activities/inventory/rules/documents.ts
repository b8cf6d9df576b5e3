import type { RunSpec, WantedStorage } from '../../../core/index.js';
import type { Pair } from '../../../core/kinds/major-upgrade/migration.js';
import { directoryEntry } from '../definitions.js';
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

type DocumentKey = Exclude<KeysOf<RunSpec>, 'cluster' | 'destination' | 'stages'>;
type DocumentIn<S> = S extends unknown ? S[DocumentKey & keyof S] : never;

export const storage = fields<WantedStorage>({
  async directory(value, path, scope) {
    await text(value, path, scope);
    await scope.admitEntry(directoryEntry(scope.clusters[0]?.name ?? '', value as string), path);
  },
  checksums: flag,
  engine: word,
});

export const probe = fields<DocumentIn<RunSpec>['probe']>({
  enabled: flag,
  writers: number,
  interval: number,
  timeout: number,
});

const words = nested(word);

export const document = fields<DocumentIn<RunSpec>>({
  checks: listOf(entry('check')),
  notify: listOf(entry('notification target')),
  to: objectOr(storage, word),
  probe,

  name: label,
  cluster: word,
  source: word,
  destination: word,
  node: word,
  task: word,
  seed: word,
  leader: word,
  version: word,
  strategy: word,
  method: word,
  transferMode: word,
  install: word,
  onFailure: word,

  add: words,
  rebuild: words,
  expand: words,
  remove: words,
  nodes: words,
  replacements: words,
  switch: words,
  copy: words,
  validation: words,
  cutover: words,
  observe: words,
  timeouts: nested(number),

  poll: number,
  soak: number,
  burnIn: number,
  catchUp: number,
  feedFor: number,
  jobs: number,
  learnerLag: number,
  maxLag: number,
  maxRate: number,
  maxObservationAge: number,

  approval: flag,
  acceptance: flag,
  approveFinalize: flag,
  ifPending: flag,
  switchBack: flag,
  downgrade: flag,
  restart: flag,
  synchronous: flag,

  accept: listOf(text),
  approvals: inert,
  windows: inert,
  freezes: inert,
});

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
  upgrade: document,
  versionSwitch: document,
  formation: document,
  migration: document,
  drain: document,
  growth: document,
  storageChange: document,
  maintenance: document,
  inPlace: document,
};
