import type { ClusterSpec, ClusterView, NodeView, Obstacle, StopSafety } from '../../../core/index.js';
import { known, nodesOf } from '../../../core/index.js';
import { endpointOf } from '../server/conninfo.js';
import { settingsOf } from '../server/sessions.js';
import { asideOf } from './aside.js';
import type { PatroniFacts } from './facts.js';
import { patroniObstacles } from './obstacles.js';
import { confirms, hasTag, isLeader, isStrict, isSynchronous, streams } from './status.js';

/**
 * PostgreSQL's obstacles about what Patroni writes, in files and on the server's command line: it has its own word for them.
 * A standby is started with as much as its primary had:
 * https://github.com/patroni/patroni/blob/v4.1.4/patroni/postgresql/config.py (effective_configuration)
 */
const managed = [
  'PG_ASYNCHRONOUS',
  'PG_CONNINFO_URI',
  'PG_COMMAND_LINE',
  'PG_ALTER_SYSTEM',
  'PG_HOT_STANDBY',
  'PG_STANDBY_SETTINGS',
];

const ofSlots = ['PG_ARCHIVE_SLOT', 'PG_LOGICAL_SLOTS'];

/** What PostgreSQL says of itself, corrected by what Patroni will do. */
export function viewUnderPatroni(cluster: ClusterSpec, view: ClusterView, facts: PatroniFacts): ClusterView {
  const { shared } = facts;
  const late = nodesOf(view).flatMap((n) => (asideOf(n, shared)?.late ? [n.id] : []));
  return {
    ...view,
    groups: view.groups.map((group) => ({
      ...group,
      ...(typeof shared !== 'string' && {
        durability: known(isSynchronous(shared.settings) ? 'quorum' : 'asynchronous'),
      }),
      nodes: group.nodes.map((node) => {
        const aside = asideOf(node, shared);
        return { ...node, stop: stopSafety(node, shared), ...(aside && { aside }) };
      }),
    })),
    obstacles: [
      ...view.obstacles
        .filter((o) => !managed.includes(o.code))
        .flatMap((o) => (ofSlots.includes(o.code) ? slotObstacles(o, shared) : [o])),
      // A member that follows another one goes on doing so.
      ...patroniObstacles(facts, late).filter((o) => o.code !== 'PATRONI_CASCADE'),
      ...addressObstacles(cluster, shared),
      ...handoverObstacles(cluster, shared),
    ],
  };
}

/**
 * Patroni lets another standby confirm the commits before it stops one. Without another one it lets them wait for nobody,
 * or for ever where `synchronous_mode_strict` is on:
 * https://patroni.readthedocs.io/en/latest/replication_modes.html#synchronous-mode
 */
function stopSafety(node: NodeView, shared: PatroniFacts['shared']): StopSafety {
  if (typeof shared === 'string') return { verdict: 'unknown', evidence: shared };
  const { cluster, settings } = shared;
  const leader = cluster.members.find(isLeader);
  if (!leader) return { verdict: 'unknown', evidence: 'Patroni has no leader' };
  const left = cluster.members
    .filter((m) => m !== leader && m.name !== node.id && streams(m) && !hasTag(m, 'nosync'))
    .filter((m) => [undefined, leader.name].includes(m.tags?.replicatefrom))
    .map((m) => m.name);
  if (!isSynchronous(settings)) return { verdict: 'pass', evidence: 'replication is asynchronous' };
  // A switchover leaves one standby less: the one that leads then.
  const enough = node.id === leader.name ? 2 : 1;
  const without = `without ${node.id}, ${left.join(', ') || 'no replica'} could act as a synchronous standby`;
  if (left.length < enough) {
    const evidence =
      left.length === 0
        ? without
        : `${without}, but promoting that replica would leave no synchronous standby`;
    if (isStrict(settings))
      return { verdict: 'hold', evidence: `${evidence}, and synchronous_mode_strict is on` };
    const name = 'sole-synchronous-replica-down';
    const risk =
      'while no synchronous standby is available, commits are acknowledged without replication and can be lost if the primary fails';
    return { verdict: 'hold', evidence, window: { name, risk, borrow: [] } };
  }
  // After each promotion it takes Patroni some seconds to choose who confirms commits.
  if (!cluster.members.some(confirms))
    return { verdict: 'hold', evidence: 'Patroni has not selected a synchronous standby yet' };
  return { verdict: 'pass', evidence: without };
}

/**
 * Patroni makes the slots of its configuration on each primary, where it copies a logical one from before; it drops any other that
 * nobody reads. https://patroni.readthedocs.io/en/latest/dynamic_configuration.html
 */
function slotObstacles(obstacle: Obstacle, shared: PatroniFacts['shared']): Obstacle[] {
  const kept = typeof shared === 'string' ? [] : Object.keys(shared.settings.slots ?? {});
  const isPhysical = obstacle.code === 'PG_ARCHIVE_SLOT';
  if (isPhysical && kept.some((name) => name === obstacle.subject)) return [];
  const entry = isPhysical ? '{type: physical}' : '{type: logical, database: NAME, plugin: NAME}';
  return [
    {
      ...obstacle,
      remedy: `Use patronictl edit-config to add the slot under "slots" as ${entry}. Patroni then preserves the slot across switchovers.`,
    },
  ];
}

/** Replicas follow the address that Patroni has of the primary, and are recognised by it. */
function addressObstacles(cluster: ClusterSpec, shared: PatroniFacts['shared']): Obstacle[] {
  if (typeof shared === 'string') return [];
  return cluster.nodes.flatMap((spec) => {
    const member = shared.cluster.members.find((m) => m.name === spec.id);
    if (member?.host === undefined) return [];
    const { host, port } = endpointOf(spec);
    if (member.host === host && Number(member.port) === port) return [];
    const address = `${member.host}:${String(member.port)}`;
    return [
      {
        code: 'PATRONI_ADDRESS',
        node: spec.id,
        message: `the address of ${spec.id} is ${spec.address} in the cluster file, but ${address} in Patroni`,
        remedy: `Change the address in the cluster file to ${address}, which is Patroni's postgresql.connect_address.`,
      },
    ];
  });
}

/** Patroni promotes whom it is told to, also one that lacks the last writes: then they are lost. */
function handoverObstacles(cluster: ClusterSpec, shared: PatroniFacts['shared']): Obstacle[] {
  if (settingsOf(cluster).patroni.switchover !== 'patroni') return [];
  if (typeof shared === 'string' || isSynchronous(shared.settings)) return [];
  return [
    {
      code: 'PATRONI_HANDOVER',
      message:
        'synchronous_mode is off and Patroni performs the switchover, so commits that have not reached the new primary when the old primary stops would be lost',
      remedy: 'Set settings.patroni.switchover to rollgate, or turn synchronous_mode on.',
      acceptAs: 'switchover-by-patroni',
    },
  ];
}
