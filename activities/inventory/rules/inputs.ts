import type { CheckContext } from '../../../core/hooks/state.js';
import type { SideFenceEvidence, TableRange } from '../../../core/kinds/major-upgrade/migration.js';
import type { TableGroup } from '../../../core/kinds/major-upgrade/table-groups.js';
import type { GrowthRequest, Joining } from '../../../core/ports/growth.js';
import type { ModeRecord } from '../../../core/ports/node/data.js';
import type { ChangingNode } from '../../../core/ports/storage.js';
import type { TemporaryChange } from '../../../core/run/ledger.js';
import type { OverrideRequest, Position } from '../../../core/view.js';
import { probe, runSpecRules, storage } from './documents.js';
import {
  cluster,
  entry,
  fields,
  flag,
  inert,
  label,
  listOf,
  nested,
  number,
  objectOr,
  type Rule,
  text,
  word,
} from './rule.js';
import { issuedBy, ownNode, ownRunId, ownState } from './run-values.js';
import type { InPlaceLayout } from '../../../core/ports/in-place.js';
import type { SafetyState } from '../../../core/safety/state.js';

const words = nested(word);
const labels = nested(label);
const changingNode = fields<ChangingNode>({ node: word, to: storage });
const nodesOrSide: Rule = (value, ...rest) => (Array.isArray(value) ? listOf(ownNode) : word)(value, ...rest);
const growthOptions = { synchronous: flag, maxRate: number };

/**
 * Classifies every key in the inputs of a run's activities. A key has the same rule in all activities, because
 * workflows spread shared objects into inputs. Clusters come first, because other rules depend on them.
 */
export const inputRules = {
  // Definitions that must be in the inventory
  ...runSpecRules,
  also: cluster,
  without: nodesOrSide,
  check: entry('check'),
  to: objectOr(entry('notification target'), word),
  of: objectOr(changingNode, word),
  nodes: listOf(objectOr(changingNode, word)),

  // Values that select files
  runId: ownRunId,
  state: ownState,
  place: issuedBy('startProbe'),
  snapshot: issuedBy('snapshotStandalone'),

  // Tokens that the guard and the policy verify
  pin: inert,
  authorization: inert,
  action: word,
  payload: inert,

  // Server settings. Each system rejects the settings that it does not list as overridable.
  request: fields<OverrideRequest>({
    node: word,
    setting: label,
    value: text,
    opens: inert,
    restoreBy: inert,
  }),
  borrowed: fields<TemporaryChange>({
    node: word,
    name: label,
    value: text,
    formerValue: text,
    id: inert,
    kind: inert,
    opens: inert,
    borrowedAt: inert,
    giveBack: inert,
  }),

  // Other structures
  probe,
  baseline: fields<NonNullable<SafetyState['restart']>>({
    node: word,
    reference: word,
    differing: inert,
    pending: inert,
    hasRestarted: flag,
  }),
  context: fields<CheckContext>({
    check: text,
    when: word,
    cluster: word,
    runId: word,
    target: text,
    node: word,
  }),
  joining: objectOr(
    fields<Joining>({ ...growthOptions, node: word, before: nested(text), limits: nested(number) }),
    words,
  ),
  expansion: fields<NonNullable<ModeRecord['expansion']>>({ target: word, done: number, total: number }),
  wanted: fields<GrowthRequest>({
    ...growthOptions,
    members: words,
    rebuild: words,
    add: words,
    begun: words,
    version: word,
  }),
  layout: fields<InPlaceLayout>({ primary: word, mode: word, replicas: listOf(word), spare: word }),
  ranges: listOf(fields<TableRange>({ table: text, from: number, below: number })),
  tableGroup: fields<TableGroup>({
    from: text,
    below: text,
    except: listOf(text),
    rangePages: number,
    tables: number,
    ranges: number,
    bytes: number,
    work: number,
  }),
  fence: fields<SideFenceEvidence>({
    side: word,
    position: labels,
    cut: labels,
    from: label,
    at: label,
    databases: listOf(text),
    closedTo: listOf(text),
    sessionsGone: flag,
    applied: flag,
  }),
  at: fields<Position>({ offset: number, text: label }),

  // Names, versions and keywords
  direction: word,
  group: word,
  how: word,
  bootId: word,
  job: word,
  part: word,
  task: word,
  name: word,
  node: word,
  seed: word,
  side: word,
  upstream: word,
  use: word,
  version: word,
  which: word,
  candidates: words,
  consumers: words,
  drained: words,
  failedJobs: words,
  from: words,
  leave: words,
  untested: words,
  move: words,
  on: words,
  start: words,
  staying: words,
  versions: words,
  checkpoint: label,
  token: label,
  cut: labels,
  export: labels,
  validation: labels,

  // Free text
  accept: listOf(text),
  databases: listOf(text),
  onlyTables: listOf(text),
  resumeHint: text,
  table: text,

  // Limits and options
  epoch: number,
  forMs: number,
  jobs: number,
  limit: number,
  maxAgeMs: number,
  maxBytes: number,
  maxRate: number,
  maxWritePauseMs: number,
  notAfter: number,
  patienceMs: number,
  pollMs: number,
  startMs: number,
  stopMs: number,
  streams: number,
  timeoutMs: number,
  waitMs: number,
  accessibleOnly: flag,
  appliesEdits: flag,
  compared: flag,
  force: flag,
  hosts: flag,
  isJoint: flag,
  onlyRestarts: flag,
  isRollback: flag,
  replica: flag,
  staysOut: flag,
  synchronous: flag,
  timersOnly: flag,
  values: flag,

  // Conditions and earlier observations, which are compared with new observations, and text to display
  asides: inert,
  calendars: inert,
  changes: inert,
  working: inert,
  unverified: inert,
  gates: inert,
  held: inert,
  identities: inert,
  known: inert,
  limits: inert,
  refused: inert,
  reported: inert,
  startedAt: inert,
  services: inert,
  message: inert,
};
