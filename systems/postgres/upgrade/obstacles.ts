import type { Obstacle } from '../../../core/index.js';
import { duration } from '../../../core/text.js';
import { bookkeeping } from '../server/objects.js';
import { slotOf } from './carry-slots.js';
import { type Answer, type NodeFacts, replicationOf, ruleOf } from './facts.js';

/** Obstacles of a PostgreSQL cluster to a run, by name; each is explained in client/codes. */
export function obstaclesOf(answers: readonly Answer[]): Obstacle[] {
  const primary = answers.find((a) => a.facts?.inRecovery === false);
  const ofPrimary = primary?.facts ? primaryObstacles(primary.spec.id, primary.facts, answers) : [];
  return [
    ...answers.flatMap((a) => (a.facts ? nodeObstacles(a.spec.id, a.facts, a.aside !== undefined) : [])),
    ...ofPrimary,
    // A node that streams under another name is no stranger.
    ...(ofPrimary.some((o) => o.code === 'PG_APPLICATION_NAME')
      ? []
      : answers.flatMap((a) => (a.facts ? strangers(a.spec.id, a.facts, answers) : []))),
    ...mixedMajors(answers),
    ...unlike(answers),
    ...severalGroups(answers),
  ];
}

/** Slots, standby names and the scratch schema are looked for in one replication group. */
function severalGroups(answers: readonly Answer[]): Obstacle[] {
  const groups = new Set(answers.map((a) => a.spec.group));
  if (groups.size < 2) return [];
  return [
    {
      code: 'PG_SEVERAL_GROUPS',
      message: `the cluster file has the groups ${[...groups].join(', ')}, and a PostgreSQL cluster is one: a primary and its replicas`,
      remedy: 'Write one cluster file for each primary with its replicas.',
    },
  ];
}

/** Replicas of a node that are not in the cluster file: nobody would care for them when the primary moves. */
function strangers(node: string, { replication }: NodeFacts, answers: readonly Answer[]): Obstacle[] {
  const isNode = (name: string): boolean =>
    answers.some(({ spec }) => spec.id.toLowerCase() === name.toLowerCase());
  return replication
    .filter((r) => r.state === 'streaming' && r.reader === 'replica' && !isNode(r.name))
    .filter((r) => r.name !== 'pg_basebackup')
    .map(({ name, address }) => ({
      code: 'PG_REPLICA_LEFT_OUT',
      node,
      message: `${name}${address === null ? '' : ` (${address})`} streams from ${node} and is not in the cluster file: it would keep its version, and nobody would see whether it follows the new primary`,
      remedy:
        'Add it to the nodes of the cluster file; where Patroni runs those and not this one, see to it that it follows the new primary.',
      acceptAs: 'replicas-left-out',
      switchoverOnly: true,
    }));
}

/** @param isAside it never leads */
function nodeObstacles(node: string, facts: NodeFacts, isAside: boolean): Obstacle[] {
  const found: Obstacle[] = [];
  if (!facts.altersSystem) {
    found.push({
      code: 'PG_ALTER_SYSTEM',
      node,
      message: `allow_alter_system is off on ${node}, and by ALTER SYSTEM a replica is told whom to follow`,
      remedy: 'Set it to on for the time of the run, in the file that has it, and reload.',
    });
  }
  if (!facts.superuser) {
    found.push({
      code: 'PG_PRIVILEGES',
      node,
      message: `rollgate's role is not a superuser on ${node}`,
      remedy: 'Use a superuser: re-pointing replicas needs ALTER SYSTEM, and promotion needs pg_promote.',
    });
  }
  if (facts.replayPaused) {
    found.push({
      code: 'PG_REPLAY_PAUSED',
      node,
      message: `replay is paused on ${node}`,
      remedy: `Run pg_wal_replay_resume() on ${node}, or wait until whoever paused it is done.`,
    });
  }
  if (!facts.inRecovery && facts.applyDelayMs > 0) {
    found.push({
      code: 'PG_APPLY_DELAY',
      node,
      message: `${node} is the primary, and as a replica it would apply with a delay of ${duration(facts.applyDelayMs)} (recovery_min_apply_delay)`,
      remedy: `Set recovery_min_apply_delay to 0 on ${node}.`,
    });
  }
  if (facts.inRecovery && facts.applyDelayMs > 0 && facts.slotSync.ownSlot === '' && !facts.restores) {
    found.push({
      code: 'PG_DELAYED_LOG',
      node,
      message: `${node} applies with a delay of ${duration(facts.applyDelayMs)}, and after a restart it receives nothing for that long: its upstream may have removed the log by then, as ${node} has neither a slot nor a restore_command`,
      remedy: `Make it a slot on its upstream, SELECT pg_create_physical_replication_slot('${slotOf(node)}', true); and on ${node} ALTER SYSTEM SET primary_slot_name = '${slotOf(node)}'; SELECT pg_reload_conf();`,
      acceptAs: 'delayed-replica-lost',
    });
  }
  if (facts.start && facts.start.onlyNow.length > 0) {
    found.push({
      code: 'PG_COMMAND_LINE',
      node,
      message: `${node} was started with ${facts.start.onlyNow.join(', ')}, and rollgate starts it with its data directory alone`,
      remedy: 'Write it into the postgresql.conf of the data directory, and restart the node without it.',
    });
  }
  if (facts.start?.readOnly === true && !isAside) {
    found.push({
      code: 'PG_READ_ONLY',
      node,
      message: `default_transaction_read_only is on for clients of ${node}: as the primary it would refuse their writes`,
      remedy: 'Set it to off.',
    });
  }
  if (facts.start?.hotStandby === false) {
    found.push({
      code: 'PG_HOT_STANDBY',
      node,
      message: `hot_standby is off on ${node}: as a standby it would answer nobody`,
      remedy: 'Set it to on, and restart the node when it is no primary.',
    });
  }
  if (facts.baseBackups > 0) {
    found.push({
      code: 'PG_BACKUP_IN_PROGRESS',
      node,
      message: `${facts.baseBackups} backup(s) in progress on ${node}`,
      remedy: 'Wait until it has ended: stopping the node would destroy it.',
    });
  }
  return found;
}

/** Settings must let every other node follow whichever is the primary, now and after a restart: who never leads may have more. */
function unlike(answers: readonly Answer[]): Obstacle[] {
  const seen = answers.flatMap(({ spec, facts, aside }) =>
    (facts?.start?.shared ?? []).map((s) => ({ ...s, node: spec.id, aside })),
  );
  return [...new Set(seen.map((s) => s.name))].flatMap((name) => {
    const all = seen.filter((s) => s.name === name);
    const most = Math.max(...all.flatMap((s) => (s.aside ? [] : [Number(s.now), Number(s.next)])));
    const values = all.filter((s) => !s.aside || Math.min(Number(s.now), Number(s.next)) < most);
    if (new Set(values.flatMap((s) => [s.now, s.next])).size < 2) return [];
    const each = values.map(
      ({ node, now, next }) => `${node} ${now}${next === now ? '' : `, ${next} after a restart`}`,
    );
    return [
      {
        code: 'PG_STANDBY_SETTINGS',
        message: `${name} is not the same on all nodes (${each.join('; ')}): a standby with less than its primary stops replaying, or does not start`,
        remedy: `Give ${name} one value on all nodes. Raise it on the replicas first and on the primary last, lower it the other way round; each needs a restart.`,
      },
    ];
  });
}

/** Whether commits on a node wait for no replica when it is the primary. */
function isAsynchronous(facts: NodeFacts): boolean {
  const rule = ruleOf(facts);
  const waits = !['off', 'local'].includes(facts.synchronousCommit);
  return rule.kind === 'known' && (!rule.value || rule.value.count === 0 || !waits);
}

function primaryObstacles(node: string, facts: NodeFacts, answers: readonly Answer[]): Obstacle[] {
  const found: Obstacle[] = [];
  if (isAsynchronous(facts)) {
    found.push({
      code: 'PG_ASYNCHRONOUS',
      node,
      message:
        'commits wait for no replica: if the primary is lost in an unplanned way, its last writes are lost',
      remedy: 'Set synchronous_standby_names (and synchronous_commit = on).',
      acceptAs: 'asynchronous-replication',
    });
  }
  if (facts.migrating) {
    found.push({
      code: 'PG_MIGRATION',
      node,
      message: `${node} is a side of a storage migration (schema ${bookkeeping}): what reads it from the other side names this primary`,
      remedy:
        'Wait until the migration is accepted or taken back; where no run goes on with it: rollgate migrate discard.',
    });
  }
  for (const answer of answers) {
    const { id } = answer.spec;
    if (id === node || answer.facts?.inRecovery !== true || answer.aside) continue;
    if (!isAsynchronous(facts) && isAsynchronous(answer.facts)) {
      found.push({
        code: 'PG_ASYNCHRONOUS',
        node: id,
        message: `commits on ${node} wait for a replica, and once ${id} is the primary they would wait for none`,
        // A node does not count itself.
        remedy: `On every node: ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (${answers.map((a) => `"${a.spec.id}"`).join(', ')})'; and synchronous_commit = on; then SELECT pg_reload_conf();`,
        acceptAs: 'asynchronous-replication',
      });
    }
    if (replicationOf(facts, id)) continue;
    found.push({
      code: 'PG_APPLICATION_NAME',
      node: id,
      message: `${node} sees no replication connection named ${id} (it sees ${facts.replication.map((r) => r.name).join(', ') || 'none'})`,
      remedy: `Let ${id} stream from ${node} with application_name=${id} in its primary_conninfo. ${toName(id)}`,
    });
  }
  return found;
}

function mixedMajors(answers: readonly Answer[]): Obstacle[] {
  const majors = new Set(answers.flatMap((a) => (a.facts ? [a.facts.version.split('.')[0]] : [])));
  if (majors.size < 2) return [];
  return [
    {
      code: 'PG_MIXED_MAJORS',
      message: `the nodes are of different major versions: ${[...majors].join(', ')}`,
      remedy: 'Correct the addresses in the cluster file: nodes of one group have one major version.',
    },
  ];
}

/** What one types on the machine of a replica so that its primary knows it by this name. */
export const toName = (id: string): string =>
  `There, as its superuser: echo "SELECT format('ALTER SYSTEM SET primary_conninfo = %L', current_setting('primary_conninfo') || ' application_name=${id}') \\gexec" | psql && psql -c 'SELECT pg_reload_conf()'`;
