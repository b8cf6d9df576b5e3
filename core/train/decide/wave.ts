import type { WaveSpec } from '../spec.js';
import { isInProgress, own, type TrainCluster } from '../state.js';
import { counted } from '../../format.js';
import { some } from '../words.js';
import { apartKeys } from './forecast.js';
import { isFresh, startWithinMs } from './learn.js';
import { send } from './messages.js';
import { type Chance, createChances, usualMs } from './openings.js';
import type { CalledTurn } from './roll-call.js';
import {
  act,
  calendarsDigest,
  change,
  documentsOf,
  iso,
  note,
  progressOf,
  statusNow,
  told,
  type Turn,
} from './turn.js';

const plansAtOnce = 10;

/**
 * Plan, ask and start in the wave that is not done.
 * @param mayStart false: it only says what the wave would wait for
 */
export function workOn(
  turn: CalledTurn,
  wave: WaveSpec,
  pending: readonly TrainCluster[],
  mayStart: boolean,
): void {
  const busy = turn.notable
    .filter((c) => c.wave === wave.name && statusNow(turn, c.name) === 'pending')
    .map((c) => c.name);
  if (busy.length > 0) {
    const text = `a run that this train did not start is in progress on ${some(busy)}`;
    turn.progress.waits.push({ kind: 'busy', text, commands: [`rollgate status ${busy[0] ?? ''}`] });
  }
  const allowed = wave.approval ? approved(turn, wave, pending, mayStart) : pending;
  startSome(
    turn,
    wave,
    allowed.filter(({ name }) => !busy.includes(name)),
    mayStart,
  );
}

function plan(turn: Turn, each: TrainCluster): void {
  const { name: cluster } = each;
  const { attempt = 1 } = progressOf(turn, cluster);
  act(turn, {
    kind: 'plan',
    title: `Plan the upgrade of ${cluster}`,
    cluster,
    attempt,
    of: documentsOf(turn)(each),
    at: turn.at,
  });
}

/** The clusters whose terms a person has approved. The others are planned, and asked for once all of them are. */
function approved(
  turn: Turn,
  wave: WaveSpec,
  pending: readonly TrainCluster[],
  mayStart: boolean,
): TrainCluster[] {
  const { train, progress } = turn;
  const unplanned: TrainCluster[] = [];
  const unasked: string[] = [];
  const allowed: TrainCluster[] = [];
  const documents = documentsOf(turn);
  for (const cluster of pending) {
    const { terms, busySince } = progressOf(turn, cluster.name);
    if (terms?.of !== documents(cluster)) {
      if (busySince === undefined) unplanned.push(cluster);
    } else if (own(train.wanted.approved, cluster.name) === terms.hash) {
      allowed.push(cluster);
      if (terms.risks) change(turn, cluster.name, { terms: { ...terms, risks: undefined } });
    } else unasked.push(cluster.name);
  }
  if (unplanned.length > 0) {
    const room = mayStart ? plansAtOnce - train.underway.filter((a) => a.kind === 'plan').length : 0;
    for (const cluster of unplanned.filter((c) => !turn.occupied.has(c.name)).slice(0, Math.max(0, room)))
      plan(turn, cluster);
    progress.waits.push({
      kind: 'plans',
      text: `planning ${counted(unplanned.length, 'cluster')} in wave ${wave.name} before requesting approval`,
    });
  } else if (unasked.length > 0) ask(turn, wave, unasked);
  return allowed;
}

function ask(turn: Turn, { name: wave }: WaveSpec, clusters: readonly string[]): void {
  const { train, progress } = turn;
  const terms = clusters.flatMap((name) => progressOf(turn, name).terms ?? []);
  const hash = turn.digest(JSON.stringify([train.spec.to, wave, terms.map((t) => t.hash)])).slice(0, 16);
  const before = train.progress.approval;
  progress.approval = { wave, hash, clusters, since: before?.hash === hash ? before.since : turn.at };
  const risks = [...new Set(terms.flatMap((t) => t.risks ?? []))];
  const text = `wave ${wave} requires approval to upgrade ${some(clusters)} from ${some([...new Set(terms.map((t) => t.from))])} to ${train.spec.to}${risks.length === 0 ? '' : ` (risks: ${risks.join(', ')})`}`;
  const commands = [`rollgate train approve ${train.spec.name} --wave ${wave} --plan-hash ${hash}`];
  progress.waits.push({ kind: 'approval', text, commands });
  if (before?.hash === hash) return;
  note(turn, text);
  send(turn, 'approval-wanted', hash, `is waiting: ${text}`, commands);
}

function startSome(
  turn: CalledTurn,
  wave: WaveSpec,
  allowed: readonly TrainCluster[],
  mayStart: boolean,
): void {
  const { train, progress, now } = turn;
  const taken = new Set<string>();
  let room = wave.atOnce;
  // Of any wave: a former train may have left runs in later ones. Somebody else's run takes no place, and disturbs its product too.
  for (const cluster of turn.notable) {
    const { status, busySince } = progressOf(turn, cluster.name);
    if (isInProgress(status)) room -= 1;
    else if (busySince === undefined) continue;
    // A cluster that is tried again in an earlier wave heeds what the later one keeps apart.
    const { apart = [] } = train.spec.waves.find((w) => w.name === cluster.wave) ?? {};
    for (const key of apartKeys(cluster, [...wave.apart, ...apart])) taken.add(key);
  }
  const chanceOf = createChances(train);
  const takesMs = usualMs(progress.took) ?? 0;
  const chances = new Map<number | undefined, Chance>();
  const [closed, kept] = [[] as { name: string; chance: Chance }[], [] as { name: string; shared: string }[]];
  for (const cluster of allowed) {
    if (room <= 0) return;
    const chance = chances.get(cluster.calendar) ?? chanceOf(cluster, now, takesMs);
    chances.set(cluster.calendar, chance);
    const shared = cluster.apart?.find((key) => taken.has(key));
    if (chance.why !== undefined) closed.push({ name: cluster.name, chance });
    else if (shared !== undefined) kept.push({ name: cluster.name, shared });
    else {
      room -= 1;
      for (const key of apartKeys(cluster, wave.apart)) taken.add(key);
      if (mayStart && !turn.occupied.has(cluster.name)) start(turn, wave, cluster, chance);
    }
  }
  if (room <= 0) return;
  if (kept.length > 0)
    progress.waits.push({
      kind: 'apart',
      text: `cannot start upgrading ${some(kept.map((c) => c.name))} while another cluster with the same ${[...new Set(kept.map((c) => c.shared.slice(0, c.shared.indexOf('='))))].join(' or ')} label is being upgraded`,
    });
  if (closed.length > 0) waitForWindow(turn, closed);
}

function start(turn: Turn, wave: WaveSpec, each: TrainCluster, { to }: Chance): void {
  const { progress, now, at } = turn;
  const { name: cluster } = each;
  const { attempt = 1, terms } = progressOf(turn, cluster);
  if (wave.approval && !(terms && isFresh(turn, terms))) {
    plan(turn, each);
    return;
  }
  const record = own(progress.waves, wave.name);
  if (record?.begunAt === undefined) {
    progress.waves[wave.name] = { ...record, begunAt: at };
    note(turn, `Started wave ${wave.name}`);
  }
  change(turn, cluster, { status: 'starting', startedAt: at });
  act(turn, {
    kind: 'start',
    title: `Start the upgrade of ${cluster}`,
    cluster,
    attempt,
    isApproved: wave.approval,
    notAfter: iso(Math.min(now + startWithinMs, to)),
    calendars: calendarsDigest(turn, each),
  });
}

function waitForWindow(turn: Turn, closed: readonly { name: string; chance: Chance }[]): void {
  const from = closed.reduce((first, { chance }) => Math.min(first, chance.from), Infinity);
  const next = closed.filter(({ chance }) => chance.from === from);
  const why = next[0]?.chance.why ?? '';
  const names = some(next.map((c) => c.name));
  turn.progress.waits.push(
    Number.isFinite(from)
      ? {
          kind: 'window',
          text: `the upgrade of ${names} cannot start until ${told(turn, from)}, because the current time is ${why}`,
          until: iso(from),
        }
      : {
          kind: 'person',
          isStandstill: true,
          text: `no maintenance window opens for ${names} within the next year`,
          commands: ['rollgate train update -f …'],
        },
  );
}
