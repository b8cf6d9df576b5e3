import { type EffectContext, nodesOf, type NodeView, valueOf } from '../core/index.js';
import { compareVersions } from '../core/plan/version-path.js';
import { type Check, fails, holds, notOffered, notTried } from './check.js';

export const level: Check = {
  name: 'level',
  claim: 'all nodes change their feature level at the same log entry, in both directions',
  breaks: 'changes the feature level and restores it',
  async run(trial) {
    const { system, cluster, ctx } = trial;
    const { versionSwitch } = system;
    const offers = await trial.offers();
    if (!offers.versionSwitch || !versionSwitch) return notOffered('the system has no feature levels');
    if (versionSwitch.kind !== 'by-command')
      return notOffered(`${system.name} changes its feature level automatically`);
    const { raise, lower } = versionSwitch;
    if (!offers.versionSwitch.lowers || !lower)
      return notTried(
        'the adapter does not implement "lower", so a feature level change could not be undone',
      );
    const { group } = await trial.whole();
    const now = group.featureLevel && valueOf(group.featureLevel.active);
    const known = group.nodes.map((n) => (n.understands && valueOf(n.understands)) ?? []);
    const [other] = (known[0] ?? []).filter((l) => l !== now && known.every((of) => of.includes(l)));
    if (now === undefined || other === undefined)
      return notTried(
        `this check requires all nodes to support a second feature level in addition to ${now ?? 'the current level'}`,
      );
    trial.announce(`Changing the feature level from ${now} to ${other} and back`);
    const change = (to: string, by: EffectContext): Promise<void> =>
      (compareVersions(to, to === now ? other : now) > 0 ? raise : lower)(cluster, to, by);
    trial.undoLater(`restore feature level ${now}`, (by) => change(now, by));
    const entries: string[] = [];
    for (const to of [other, now]) {
      await change(to, ctx);
      let nodes: readonly NodeView[] = [];
      const isThere = await trial.until((view) => {
        nodes = nodesOf(view);
        return nodes.every((n) => n.featureLevel && valueOf(n.featureLevel) === to);
      });
      const said = (of: (n: NodeView) => string | undefined): string =>
        nodes.map((n) => `${n.id} ${of(n) ?? 'unknown'}`).join(', ');
      if (!isThere) {
        return fails(
          `expected feature level ${to}, but the nodes report: ${said((n) => n.featureLevel && valueOf(n.featureLevel))}`,
          `Make "observe" report each node's active feature level in "level".`,
        );
      }
      const since = new Set(nodes.map((n) => n.levelSince && valueOf(n.levelSince)?.text));
      const [entry] = since;
      if (since.size > 1) {
        return fails(
          `the nodes switched to feature level ${to} at different log entries: ${said((n) => n.levelSince && valueOf(n.levelSince)?.text)}`,
          'Change the feature level with a single log entry that all nodes apply.',
        );
      }
      entries.push(`${to}${entry === undefined ? '' : ` at ${entry}`}`);
    }
    return holds(`all nodes switched to level ${entries.join(', then to level ')}`);
  },
};
