import type { ArtifactSpec, EffectContext, Obstacle } from '../../../core/index.js';
import { holdCommands, packageNames } from '../access.js';
import { program } from '../../../shell/load-script.js';
import type { Machine } from '../machine.js';
import { missingRights } from '../rights.js';
import { must } from '../unknown.js';

const lockedOnes = program(import.meta.url, './locked.sh');

/**
 * apt lifts the hold of a package that it installs, and dnf locks a version, which is another one then; whoever may not hold it
 * again would leave it to the next upgrade of all.
 */
export async function heldObstacles(
  machine: Machine,
  artifacts: Readonly<Record<string, ArtifactSpec>>,
  ctx: EffectContext,
): Promise<Obstacle[]> {
  const { package: installer } = machine;
  const names = 'name' in installer ? packageNames(artifacts) : [];
  if (names.length === 0) return [];
  const [script, how] =
    installer.kind === 'dnf'
      ? [`${lockedOnes}\nlocked "$@"`, 'dnf versionlock list']
      : ['apt-mark showhold', 'apt-mark showhold'];
  const answer = await machine.asLogin(script, names, ctx);
  const all = must(machine, 'list the held packages', answer).stdout.toString('utf8').split('\n');
  const held = names.filter((name) => all.includes(name));
  const missing = held.length === 0 ? [] : await missingRights(machine, holdCommands(installer, held), ctx);
  return missing.map((o) => ({
    ...o,
    message: `the package hold on ${held.join(', ')} (see "${how}") would be lost in the upgrade, because ${o.message}`,
    acceptAs: 'hold-lost',
  }));
}
