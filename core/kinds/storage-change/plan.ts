import { gateNames, storageGates } from '../../gates/of-step.js';
import { finished } from '../../plan/hash.js';
import { acceptedWindows, notLearned, type PlanFacts, type PlanInput, planNodes } from '../../plan/input.js';
import type { Plan, PlanStep, Refusal } from '../../plan/plan.js';
import { refusalsOfDone, stateRefusals } from '../../plan/preconditions.js';
import { obstacleRefusals, unknownNodeRefusals } from '../../plan/refusals.js';
import { restartSteps } from '../../plan/restarts.js';
import { clientNotes, proofRefusals, sameSoftware } from '../../plan/same-software.js';
import { approved, type Draft, finish, prepare, switchOver, windowEffects } from '../../plan/steps.js';
import { cutOffGroups, decidePlan } from '../../plan/verdict.js';
import type { StorageProspect } from '../../ports/storage.js';
import type { StorageChangeSpec } from '../../spec.js';
import { duration } from '../../format.js';
import { type GroupView, valueOf } from '../../view.js';
import { storageWords } from './kind.js';
import { type OpenNode, openNodes } from './next-node.js';
import { changingNode, type StorageViews } from './run.js';

interface SeenStorage {
  readonly facts: PlanFacts;
  readonly storageChange: StorageChangeSpec;
  /** `undefined`: the system cannot change its storage. */
  readonly prospect: StorageProspect | undefined;
  readonly storages: StorageViews;
}

/** How nodes change their storage one by one, or why not (R-MIG 6). */
export function planStorageChange(seen: SeenStorage): Plan {
  const { facts, storageChange, prospect, storages } = seen;
  const input = sameSoftware(
    facts,
    storageChange,
    prospect?.obstacles ?? [],
    (o) => prospect?.cures.includes(o.code) !== true,
  );
  const nodes = planNodes(input).map((n) => {
    const storage = storages[n.id];
    return { ...n, to: n.from, storage: storage ? (valueOf(storage)?.name ?? notLearned) : 'not affected' };
  });
  const open = openNodes(input.view, storages, 'forward', []);
  const isDone = open.length === 0 && Object.values(storages).every((s) => s.kind === 'known');
  const steps = stepsOf(input, seen, open);
  const begun = open.filter((o) => o.cutsOver && o.storage.hasOther).map((o) => o.node.id);
  const ofCluster = isDone
    ? // What the system cannot be asked for is not done already.
      [...obstacleRefusals(prospect?.obstacles ?? [], storageChange.accept), ...refusalsOfDone(input)]
    : [
        ...stateRefusals(input, nodes)
          .filter((r) => r.code !== 'SWITCHOVER_UNSUPPORTED')
          // A run that was cut off may have held it at a position.
          .filter((r) => r.code !== 'NOT_IN_SYNC' || !begun.includes(r.node ?? '')),
        ...proofRefusals(input, nodes, steps),
      ];
  const found = prospect
    ? [
        ...unknownNodeRefusals(facts.cluster, storageChange.nodes ?? []),
        // Whatever else is refused says better why a node could not be asked.
        ...(ofCluster.length > 0 ? ofCluster : unknownRefusals(storages)),
      ]
    : [unsupported(facts.cluster.system)];
  const halfway = open.filter((o) => o.storage.serves === 'neither').map((o) => o.node);
  const isOurs = halfway.length > 0 && !found.some((r) => r.code === 'DATA_HELD');
  const cutOff = isOurs ? halfway.map((n) => n.group) : cutOffGroups(input, found);
  const windows = acceptedWindows(input, nodes);
  const plan = decidePlan({ nodes, steps, refusals: found, windows, cutOff, isDone });
  const notes = [...(facts.notes ?? []), ...(prospect?.notes ?? []), ...clientNotes(input)];
  const summary = { target: storageWords(storageChange.to), notes: plan.kind === 'possible' ? notes : [] };
  const changes = Object.fromEntries(
    open.map(({ node, cutsOver, storage }) => [node.id, { cutsOver, hasOther: storage.hasOther }]),
  );
  return {
    ...finished(input, plan, summary, {
      to: storageChange.to,
      stopsNode: prospect?.stopsNode,
      nodes: changes,
    }),
    storage: prospect && { stopsNode: prospect.stopsNode, halfway: halfway.map((n) => n.id) },
  };
}

const unsupported = (system: string): Refusal => ({
  code: 'STORAGE_UNSUPPORTED',
  message: `storage changes are not supported for ${system}, because a node cannot keep its old and new storage in sync`,
  remedy: 'Rebuild each node on the new storage instead: `rollgate grow FILE --rebuild NODE`',
});

const unknownRefusals = (storages: StorageViews): Refusal[] =>
  Object.entries(storages).flatMap(([node, seen]) =>
    seen.kind === 'known'
      ? []
      : {
          code: 'NODE_STATE_UNKNOWN',
          node,
          message: `could not inspect the storage of ${node}: ${seen.reason}`,
          remedy: 'Fix the reported error, then run the plan again.',
        },
  );

function stepsOf(input: PlanInput, seen: SeenStorage, open: readonly OpenNode[]): PlanStep[] {
  const { groups } = input.view;
  const moves = (group: GroupView, { node, cutsOver }: OpenNode): boolean =>
    cutsOver && group.primaries.includes(node.id);
  const isMoved = (group: GroupView): boolean => open.some((one) => moves(group, one));
  const changed = open.map((o) => o.node.id).sort();
  const accept: Draft = {
    id: 'accept',
    title: 'Delete the old storage',
    action: { kind: 'accept' },
    reversibility: 'none',
    gates: finish(input).gates,
    effects: [`deletes the old storage of ${changed.join(', ')}`],
  };
  return approved(input, [
    prepare(input),
    ...open.flatMap((one) => [
      ...groups
        .filter((g) => moves(g, one))
        .map((g): Draft => ({ ...switchOver(input, g, one.node.id), reversibility: 'free' })),
      change(input, seen, one),
    ]),
    ...groups.flatMap((g) => restartSteps(input, g, isMoved(g))),
    accept,
    finish(input),
  ]).map((s) => (s.id === 'accept' && seen.storageChange.acceptance ? { ...s, approval: true } : s));
}

function change(input: PlanInput, { storageChange, prospect }: SeenStorage, open: OpenNode): Draft {
  const { id, group } = open.node;
  const { to } = changingNode({ cluster: input.cluster, storageChange }, id);
  const whole = [
    ...(open.storage.hasOther ? ['deletes the incomplete new storage left by a previous run'] : []),
    ...windowEffects(input, id),
    `drains ${id}, which continues to replicate from the primary`,
    `copies a consistent snapshot of ${id} to the new ${storageWords(to)}`,
    'compares the old and new storage as of the snapshot',
    `applies changes to both the old and new storage for ${duration(storageChange.feedFor)}, then compares them again`,
    prospect?.stopsNode === true
      ? `restarts ${id} on the new storage`
      : `switches ${id} to the new storage without a restart`,
    `verifies that the identity and replication protocol settings of ${id} are unchanged`,
  ];
  return {
    id: `change/${id}`,
    title: `Change the storage of ${id}`,
    action: { kind: 'change', node: id },
    reversibility: open.storage.isOldPartial ? 'free' : 'cut-back',
    gates: gateNames(storageGates(id, group, storageChange)),
    effects: [
      ...(open.cutsOver ? whole : [`skips the copy, because ${id} already uses the new storage`]),
      open.storage.isOldPartial
        ? 'leaves the old storage, which is partially deleted and cannot be used for a rollback, for the finalize step to remove'
        : 'keeps the old storage up to date for a rollback',
    ],
  };
}
