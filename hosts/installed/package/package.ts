import { type ArtifactSpec, RollgateError } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import type { ArtifactState } from '../../verify-artifact.js';
import { loginClaims, requireLatest } from '../data-files.js';
import type { Machine } from '../machine.js';
import { asPermitted, inShell } from '../rights.js';
import type { RootCommand } from '../root-command.js';

/** What installs the versions of a node. */
export interface Package {
  installed(): Promise<string | undefined>;
  /** Whether the version can be installed with what lies there. Changes nothing. */
  inspect(version: string, artifact: ArtifactSpec | undefined): Promise<ArtifactState>;
  /** Get there what installing the version needs, and keep what runs. Absent: all of it lies there already. @throws HOST_INSTALL_FAILED */
  fetch?(version: string, artifact: ArtifactSpec): Promise<void>;
  /**
   * @param stopped throws where the node runs; asked only when something has to be changed, because a package may have started
   *   what it has just installed
   * @throws ARTIFACT_ABSENT, ARTIFACT_MISMATCH, HOST_INSTALL_FAILED, HOST_UNKNOWN
   */
  install(version: string, artifact: ArtifactSpec | undefined, stopped: () => Promise<void>): Promise<void>;
}

/** `1:17.10-1.pgdg12+1` → `17.10`, `etcd-v3.5.35-linux-amd64` → `3.5.35`; `undefined`: there is none in it */
export const versionIn = (text: string): string | undefined =>
  /(?:^|[^\d.])(\d+(?:\.\d+){1,3})(?![\d.]*\d)/.exec(text.trim().replace(/^\d+:/, ''))?.[1];

const installMs = 30 * 60_000;

/** @param script begins with `install.sh` @returns its exit code, 0 or 1, and its last words */
export async function installing(
  machine: Machine,
  script: string,
  args: readonly string[],
): Promise<{ readonly code: number; readonly said: string }> {
  const words = [String(installMs / 1000), ...loginClaims(machine), ...args];
  const answer = requireLatest(machine, await machine.asLogin(script, words, installMs));
  const said = `${answer.stdout.toString('utf8')}${answer.stderr}`.trim().slice(-2000);
  return { code: answer.code, said };
}

const asRoot = program(import.meta.url, './as-root.sh');

/** Runs the commands as one installation, until the first one fails. */
export const installAsRoot = async (
  machine: Machine,
  commands: readonly RootCommand[],
): ReturnType<typeof installing> =>
  installing(machine, asRoot, (await asPermitted(machine, commands)).map(inShell));

export const installFailed = (
  { node }: Machine,
  message: string,
  remedy = 'Fix the problem on the host and retry, or roll back.',
): RollgateError => new RollgateError('HOST_INSTALL_FAILED', `node ${node}: ${message}`, remedy);

export const stagingFailed = (machine: Machine, message: string): RollgateError =>
  installFailed(
    machine,
    message,
    'The installed version has not changed. Fix the problem on the host and retry.',
  );
