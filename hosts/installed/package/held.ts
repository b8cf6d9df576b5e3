import type { ArtifactSpec, Obstacle } from '../../../core/index.js';
import { outputLines } from '../../../shell/output.js';
import { holdCommands, packageNames } from '../access.js';
import { program } from '../../../shell/load-script.js';
import type { Machine } from '../machine.js';
import { missingRights } from '../rights.js';

const lockedOnes = program(import.meta.url, './locked.sh');

/**
 * apt lifts the hold of a package that it installs, and dnf locks a version, which is another one then; whoever may not hold it
 * again would leave it to the next upgrade of all.
 */
export async function heldObstacles(
  machine: Machine,
  artifacts: Readonly<Record<string, ArtifactSpec>>,
): Promise<Obstacle[]> {
  const { package: installer } = machine;
  const names = 'name' in installer ? packageNames(artifacts) : [];
  if (names.length === 0) return [];
  const [script, how] =
    installer.kind === 'dnf'
      ? [`${lockedOnes}\nlocked "$@"`, 'dnf versionlock list']
      : ['apt-mark showhold', 'apt-mark showhold'];
  const all = outputLines(await machine.query('list the held packages', script, names));
  const held = names.filter((name) => all.includes(name));
  const missing = held.length === 0 ? [] : await missingRights(machine, holdCommands(installer, held));
  return missing.map((o) => ({
    ...o,
    message: `the package hold on ${held.join(', ')} (see "${how}") would be lost in the upgrade, because ${o.message}`,
    acceptAs: 'hold-lost',
  }));
}
