import { program } from '../../../shell/load-script.js';
import { sha256Hex } from '../../artifact-digest.js';
import { unavailable } from '../../verify-artifact.js';
import type { Machine } from '../machine.js';
import type { PackageSettings } from '../settings.js';
import { installFailed, installing, type Package, versionIn } from './package.js';

const run = program(import.meta.url, './run-installer.sh');

/** A user's own installer: what it did is told by the version that is installed afterwards. */
export const ownCommands = (
  machine: Machine,
  { version: versionCommand, check, install }: Extract<PackageSettings, { kind: 'command' }>,
): Package => {
  const installed: Package['installed'] = async () => {
    const action = `query the installed version with "${versionCommand.join(' ')}"`;
    return versionIn(await machine.query(action, '"$@"', versionCommand));
  };
  return {
    installed,

    async inspect(version, _artifact) {
      const answer = await machine.asLogin('"$@"', [...check, version], 60_000);
      const said = `${answer.stdout.toString('utf8')}${answer.stderr}`.trim();
      if (answer.code !== 0) {
        const seen = `check command "${check.join(' ')} ${version}" failed with exit code ${answer.code}: ${said}`;
        return unavailable(seen, 'Fix the problem that the host.package.check command reports');
      }
      return { kind: 'ok', sha256: sha256Hex(said) };
    },

    async install(version, _artifact, stopped) {
      if ((await installed()) === version) return;
      await stopped();
      const { code, said } = await installing(machine, run, [...install, version]);
      const found = await installed();
      if (code === 0 && found === version) return;
      throw installFailed(
        machine,
        `installation failed. "${install.join(' ')} ${version}" returned exit code ${code}, and ${found ?? 'no version'} is installed. Last output:\n${said}`,
      );
    },
  };
};
