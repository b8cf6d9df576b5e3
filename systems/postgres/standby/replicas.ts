import { type ClusterSpec, listed, RollgateError } from '../../../core/index.js';
import type { StandbyStart } from '../../../core/ports/standby-start.js';
import { waitUntil } from '../../../util/poll.js';
import type { Machine } from '../clone/machine.js';
import { acceptsConnections, askPrimary, without } from '../clone/members.js';
import { noteBefore } from '../growth/before.js';
import { ruleOf } from '../growth/rule.js';
import { serverOf } from '../server/primary.js';
import { isManaged } from '../server/sessions.js';
import { limitSlots, removeSlotLimits } from '../server/slot-limit.js';
import { machinesOf, type StandbyDependencies } from './site.js';
import { endStandbySlots } from './slots.js';
import { install } from './upgrade.js';
import { wipe } from './wipe.js';
import { notesOf, notesOfAll, unmark } from './work.js';

/** They are made as a growth makes them, one after the other. */
export const createAddReplicas =
  (deps: StandbyDependencies): StandbyStart['addReplicas'] =>
  async (pair, { maxRate }, ctx) => {
    const { growth, sessions } = deps;
    const { destination } = pair;
    const machines = machinesOf(deps, destination, ctx);
    const noted = await notesOfAll(machines);
    const joining = noted.filter((n) => n.promoted === undefined);
    await wipe(
      deps,
      pair,
      joining.filter((n) => n.identity === undefined).map((n) => n.machine),
    );
    await endStandbySlots(deps, pair, ctx);

    const primary = await askPrimary(sessions, destination);
    const { identity } = primary;
    if (joining.length > 0) await limitSlots(deps.host, primary, ctx);
    for (const [at, { machine, identity: begun }] of joining.entries()) {
      const { id: node } = machine;
      const cluster = without(destination, ...joining.slice(at + 1).map((n) => n.machine.id));
      const version = await install(deps, pair, machine);
      if (begun === undefined) {
        const members = without(cluster, node).nodes.map((n) => n.id);
        const wanted = { members, add: [node], rebuild: [], begun: [], version, synchronous: false };
        // What can be accepted by name has been asked of these machines for the plan.
        const wrong = (await growth.inspect(cluster, wanted, ctx)).obstacles.find(
          (o) => o.acceptAs === undefined,
        );
        if (wrong) throw new RollgateError('SYSTEM_REFUSED', wrong.message, `${wrong.remedy} Then retry.`);
        await notesOf(machine, 'identity', identity);
      }
      const joiner = { node, maxRate, before: noteBefore({ added: [node], becomesSynchronous: false }) };
      await growth.fill(cluster, joiner, ctx);
      await growth.start(cluster, joiner, ctx);
      await untilItAnswers(deps, destination, machine);
    }
    await removeSlotLimits(sessions, destination);
    const commits = ruleOf(await askPrimary(sessions, pair.source)) ? 'synchronous' : 'asynchronous';
    for (const machine of machines) await notesOf(machine, 'whole', commits);
    return isManaged(destination) ? notAtBoot(machines) : [];
  };

/** The plan has asked for that, hours or days ago. */
async function notAtBoot(machines: readonly Machine[]): Promise<string[]> {
  const starts = await Promise.all(machines.map(async ({ host, ctx }) => host.lifecycle.nextStart?.(ctx)));
  const disabled = machines.filter((_, at) => !starts[at]?.isAtBoot).map(({ id }) => id);
  return disabled.length === 0
    ? []
    : [`Patroni is not enabled at boot on ${listed(disabled)}. Enable its unit now with systemctl enable`];
}

/** The next one is tried against every member, and a replica lets nobody in before it has replayed the log of its backup. */
async function untilItAnswers(
  { sessions, launch }: StandbyDependencies,
  cluster: ClusterSpec,
  { id, host, ctx }: Machine,
): Promise<void> {
  const server = serverOf(sessions, cluster, id);
  const isThrough = async (): Promise<boolean> =>
    (await acceptsConnections(server)) ||
    (await host.lifecycle.status(launch(cluster, id), ctx)).kind !== 'running';
  // After that the call is repeated, and goes on here.
  await waitUntil(isThrough, { timeoutMs: 600_000, pollMs: 200 }, ctx);
  await server.on((client) => client.query('SELECT'));
}

/** Commits have waited for the source until now, which a rule of their own would not have allowed. */
export const createAccept =
  (deps: StandbyDependencies): StandbyStart['accept'] =>
  async (pair, options, ctx) => {
    const { destination } = pair;
    await deps.migration.accept(pair, options, ctx);
    const machines = machinesOf(deps, destination, ctx);
    const notes = await notesOfAll(machines);
    if (notes.every((n) => n.whole === 'synchronous')) {
      const before = noteBefore({ added: [], becomesSynchronous: true });
      for (const { id } of machines) await deps.growth.admit(destination, { node: id, before }, ctx);
    }
    for (const machine of machines) await unmark(machine);
  };
