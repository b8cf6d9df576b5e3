import { type EffectContext, nodesOf, type NodeView, valueOf } from '../../core/index.js';
import { compareVersions } from '../../core/plan/version-path.js';
import { type Check, fails, holds, notOffered, notTried } from './check.js';

export const level: Check = {
  name: 'level',
  claim: 'all nodes change their feature level at the same entry, and back',
  breaks: 'the feature level is changed and changed back',
  async run(trial) {
    const { system, cluster, ctx } = trial;
    const { versionSwitch } = system;
    const offers = await trial.offers();
    if (!offers.versionSwitch || !versionSwitch) return notOffered('there are no feature levels');
    if (versionSwitch.kind !== 'by-command')
      return notOffered(`${system.name} changes its feature level by itself`);
    const { raise, lower } = versionSwitch;
    if (!offers.versionSwitch.lowers || !lower) return notTried('there is no way back');
    const { group } = await trial.whole();
    const now = group.featureLevel && valueOf(group.featureLevel.active);
    const known = group.nodes.map((n) => (n.understands && valueOf(n.understands)) ?? []);
    const [other] = (known[0] ?? []).filter((l) => l !== now && known.every((of) => of.includes(l)));
    if (now === undefined || other === undefined)
      return notTried(
        `no node may be on another level than ${now ?? 'the present one'}: it takes releases that understand two`,
      );
    trial.announce(`the feature level changes from ${now} to ${other} and back`);
    const change = (to: string, by: EffectContext): Promise<void> =>
      (compareVersions(to, to === now ? other : now) > 0 ? raise : lower)(cluster, to, by);
    trial.undoLater(`bring the feature level back to ${now}`, (by) => change(now, by));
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
          `the level should be ${to}, and is: ${said((n) => n.featureLevel && valueOf(n.featureLevel))}`,
          'Let each node say the level that it behaves by.',
        );
      }
      const since = new Set(nodes.map((n) => n.levelSince && valueOf(n.levelSince)?.text));
      const [entry] = since;
      if (since.size > 1) {
        return fails(
          `they are on ${to} since different entries: ${said((n) => n.levelSince && valueOf(n.levelSince)?.text)}`,
          'Change it by one entry of the log, which all nodes apply.',
        );
      }
      entries.push(`${to}${entry === undefined ? '' : ` since ${entry}`}`);
    }
    return holds(`all nodes on ${entries.join(', then ')}`);
  },
};
