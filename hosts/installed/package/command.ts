import { createHash } from 'node:crypto';
import { RollgateError } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import { must } from '../unknown.js';
import type { PackageSettings } from '../settings.js';
import { installing, type Package, versionIn } from './package.js';

const run = program(import.meta.url, './run-installer.sh');

/** A user's own installer: what it did is told by the version that is installed afterwards. */
export const ownCommands = ({
  version: versionCommand,
  check,
  install,
}: Extract<PackageSettings, { kind: 'command' }>): Package => {
  const installed: Package['installed'] = async (machine, ctx) => {
    const answer = must(
      machine,
      `query the installed version with "${versionCommand.join(' ')}"`,
      await machine.asLogin('"$@"', versionCommand, ctx),
    );
    return versionIn(answer.stdout.toString('utf8'));
  };
  return {
    installed,

    async inspect(machine, version, _artifact, ctx) {
      const answer = await machine.asLogin('"$@"', [...check, version], ctx, 60_000);
      const said = `${answer.stdout.toString('utf8')}${answer.stderr}`.trim();
      if (answer.code !== 0) {
        const seen = `check command "${check.join(' ')} ${version}" failed with exit code ${answer.code}: ${said}`;
        return {
          kind: 'missing',
          seen,
          remedy: 'Fix the problem that the host.package.check command reports',
        };
      }
      return { kind: 'ok', sha256: createHash('sha256').update(said).digest('hex') };
    },

    async install(machine, version, _artifact, stopped, ctx) {
      if ((await installed(machine, ctx)) === version) return;
      await stopped();
      const { code, said } = await installing(machine, run, [...install, version], ctx);
      const found = await installed(machine, ctx);
      if (code === 0 && found === version) return;
      throw new RollgateError(
        'HOST_INSTALL_FAILED',
        `node ${machine.node}: installation failed. "${install.join(' ')} ${version}" returned exit code ${code}, and ${found ?? 'no version'} is installed. Last output:\n${said}`,
        'Fix the problem on the host and retry, or roll back.',
      );
    },
  };
};
