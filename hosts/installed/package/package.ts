import type { ArtifactReport, ArtifactSpec, EffectContext } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import { loginClaims, requireLatest } from '../data-files.js';
import type { Machine } from '../machine.js';
import { asPermitted, inShell } from '../rights.js';
import type { RootCommand } from '../root-command.js';

/** What installs the versions of a node. */
export interface Package {
  installed(machine: Machine, ctx: EffectContext): Promise<string | undefined>;
  /** Whether the version can be installed with what lies there. Changes nothing. */
  inspect(
    machine: Machine,
    version: string,
    artifact: ArtifactSpec | undefined,
    ctx: EffectContext,
  ): Promise<ArtifactReport['state']>;
  /** Get there what installing the version needs, and keep what runs. Absent: all of it lies there already. @throws HOST_INSTALL_FAILED */
  fetch?(machine: Machine, version: string, artifact: ArtifactSpec, ctx: EffectContext): Promise<void>;
  /**
   * @param stopped throws where the node runs; asked only when something has to be changed, because a package may have started
   *   what it has just installed
   * @throws ARTIFACT_ABSENT, ARTIFACT_MISMATCH, HOST_INSTALL_FAILED, HOST_UNKNOWN
   */
  install(
    machine: Machine,
    version: string,
    artifact: ArtifactSpec | undefined,
    stopped: () => Promise<void>,
    ctx: EffectContext,
  ): Promise<void>;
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
  ctx: EffectContext,
): Promise<{ readonly code: number; readonly said: string }> {
  const words = [String(installMs / 1000), ...loginClaims(machine, ctx), ...args];
  const answer = await machine.asLogin(script, words, ctx, installMs);
  requireLatest(machine, ctx, answer);
  const said = `${answer.stdout.toString('utf8')}${answer.stderr}`.trim().slice(-2000);
  return { code: answer.code, said };
}

const asRoot = program(import.meta.url, './as-root.sh');

/** Runs the commands as one installation, until the first one fails. */
export const installAsRoot = async (
  machine: Machine,
  commands: readonly RootCommand[],
  ctx: EffectContext,
): ReturnType<typeof installing> =>
  installing(machine, asRoot, (await asPermitted(machine, commands, ctx)).map(inShell), ctx);
