import { type EffectContext, nodesOf, type NodeView, valueOf } from '../../core/index.js';
import { compareVersions } from '../../core/plan/version-path.js';
import { type Check, fails, passes, unsupported, skipped } from './check.js';

export const level: Check = {
  name: 'level',
  claim: 'all nodes change their feature level at the same log entry, in both directions',
  disruption: 'changes the feature level and restores it',
  async run(harness) {
    const { system, cluster, ctx } = harness;
    const { versionSwitch } = system;
    const capabilities = await harness.capabilities();
    if (!capabilities.versionSwitch || !versionSwitch) return unsupported('the system has no feature levels');
    if (versionSwitch.kind !== 'by-command')
      return unsupported(`${system.name} changes its feature level automatically`);
    const { raise, lower } = versionSwitch;
    if (!capabilities.versionSwitch.lowers || !lower)
      return skipped('the adapter does not implement "lower", so a feature level change could not be undone');
    const { group } = await harness.waitHealthy();
    const original = group.featureLevel && valueOf(group.featureLevel.active);
    const supported = group.nodes.map((n) => (n.understands && valueOf(n.understands)) ?? []);
    const [other] = (supported[0] ?? []).filter(
      (l) => l !== original && supported.every((levels) => levels.includes(l)),
    );
    if (original === undefined || other === undefined)
      return skipped(
        `this check requires all nodes to support a second feature level in addition to ${original ?? 'the current level'}`,
      );
    harness.announce(`Changing the feature level from ${original} to ${other} and back`);
    const higher = compareVersions(other, original) > 0 ? other : original;
    const change = (to: string, callCtx: EffectContext): Promise<void> =>
      to === higher ? raise(cluster, to, callCtx) : lower(cluster, to, callCtx);
    harness.addUndo(`restore feature level ${original}`, (callCtx) => change(original, callCtx));
    const entries: string[] = [];
    for (const to of [other, original]) {
      await change(to, ctx);
      let nodes: readonly NodeView[] = [];
      const reached = await harness.until((view) => {
        nodes = nodesOf(view);
        return nodes.every((n) => n.featureLevel && valueOf(n.featureLevel) === to);
      });
      const listNodes = (field: (n: NodeView) => string | undefined): string =>
        nodes.map((n) => `${n.id} ${field(n) ?? 'unknown'}`).join(', ');
      if (!reached) {
        return fails(
          `expected feature level ${to}, but the nodes report: ${listNodes((n) => n.featureLevel && valueOf(n.featureLevel))}`,
          `Make "observe" report each node's active feature level in "level".`,
        );
      }
      // An adapter may omit `levelSince` on all nodes.
      const since = new Set(nodes.map((n) => n.levelSince && valueOf(n.levelSince)?.text));
      const [entry] = since;
      if (since.size > 1) {
        return fails(
          `the nodes switched to feature level ${to} at different log entries: ${listNodes((n) => n.levelSince && valueOf(n.levelSince)?.text)}`,
          'Change the feature level with a single log entry that all nodes apply.',
        );
      }
      entries.push(`${to}${entry === undefined ? '' : ` at ${entry}`}`);
    }
    return passes(`all nodes switched to level ${entries.join(', then to level ')}`);
  },
};
