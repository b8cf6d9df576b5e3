import { sha256Hex } from '../../artifact-digest.js';
import { unavailable } from '../../verify-artifact.js';
import type { InstalledNode } from '../node.js';
import type { PackageSettings } from '../settings.js';
import { installFailed, runInstaller, type Installer, extractVersion } from './installer.js';

export const customInstaller = (
  host: InstalledNode,
  { version: versionCommand, check, install }: Extract<PackageSettings, { kind: 'command' }>,
): Installer => {
  const installed: Installer['installed'] = async () => {
    const action = `query the installed version with "${versionCommand.join(' ')}"`;
    return extractVersion(await host.query(action, '"$@"', versionCommand));
  };
  return {
    installed,

    async inspect(version) {
      const result = await host.asLogin('"$@"', [...check, version], 60_000);
      const output = `${result.stdout.toString('utf8')}${result.stderr}`.trim();
      if (result.code !== 0) {
        const problem = `check command "${check.join(' ')} ${version}" failed with exit code ${result.code}: ${output}`;
        return unavailable(problem, 'Fix the problem that the host.package.check command reports');
      }
      return { kind: 'ok', sha256: sha256Hex(output) };
    },

    async install(version, _artifact, ensureStopped) {
      if ((await installed()) === version) return;
      await ensureStopped();
      const { code, output } = await runInstaller(host, '"$@"', [...install, version]);
      const actual = await installed();
      if (code === 0 && actual === version) return;
      throw installFailed(
        host,
        `installation failed. "${install.join(' ')} ${version}" returned exit code ${code}, and ${actual ?? 'no version'} is installed. Last output:\n${output}`,
      );
    },
  };
};
