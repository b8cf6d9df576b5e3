import type { EffectContext, NodeHost, ToolRun } from '../../../../core/index.js';
import { type EtcdConfig, envVariableName } from './startup-config.js';

/*
 * Tests whether an etcd binary accepts a configuration, for preflight checks. The binary is started with an
 * impossible data directory, so it validates all settings and then exits.
 */

/** etcd's own arguments are appended to `args`. */
export type EtcdCommand = Pick<ToolRun, 'artifact' | 'executable' | 'args'>;

/**
 * The exit codes for a binary that is not executable (126), not found (127), or missing from its packages
 * (44, see from-package.sh).
 */
const notRunCodes = [126, 127, 44];

/** No directory can exist at this path. */
const impossiblePath = '/dev/null/rollgate';
/** etcd logs this error only after it has accepted all settings. */
const acceptedMarker = 'failed to list data directory';
const overrides = { 'data-dir': impossiblePath, 'log-outputs': ['stderr'], 'enable-log-rotation': false };

/**
 * Returns why etcd rejects the configuration, or undefined if it accepts it. Neither data nor network is
 * touched, because `startEtcdOrProxyV2` in https://github.com/etcd-io/etcd/blob/main/server/etcdmain/etcd.go
 * lists the data directory first.
 * @throws HOST_UNKNOWN, or Error if the binary could not be run.
 */
export async function whyConfigRejected(
  host: NodeHost,
  command: EtcdCommand,
  config: EtcdConfig,
  ctx: EffectContext,
): Promise<string | undefined> {
  const dryRun = config.file ? overrideFile(config, config.file) : overrideFlags(config);
  const tool = { ...command, ...dryRun, args: [...command.args, ...dryRun.args], timeoutMs: 60_000 };
  const { code, stdout, stderr } = await host.exec.run(tool, ctx);
  if (notRunCodes.includes(code))
    throw new Error(`could not run the etcd binary: ${stderr.trim().slice(-500)}`);
  const output = `${stdout}\n${stderr}`;
  return output.includes(acceptedMarker)
    ? undefined
    : (extractError(output) ?? `etcd exited with code ${code}`);
}

/**
 * Appends the overrides, since the last flag wins. Their variables are removed, because etcd rejects a
 * setting given both ways.
 */
const overrideFlags = ({ args, env }: EtcdConfig) => ({
  args: [...args, ...Object.entries(overrides).map(([name, value]) => `--${name}=${String(value)}`)],
  env: Object.fromEntries(Object.entries(env).filter(([name]) => !overriddenVariables.includes(name))),
});
const overriddenVariables = Object.keys(overrides).map(envVariableName);

/**
 * Passes a modified configuration file on standard input. etcd still parses the flags, but ignores their
 * values and the environment.
 */
const overrideFile = ({ args }: EtcdConfig, file: NonNullable<EtcdConfig['file']>) => ({
  args: [...args, '--config-file=/dev/stdin'],
  input: JSON.stringify({ ...file, ...overrides }),
});

/** Flag errors are plain lines, and others are in the `error` field of a JSON log line. */
function extractError(output: string): string | undefined {
  const lines = output.split('\n').filter((line) => line.trim() !== '');
  const flag = lines.find((line) => /^(flag |invalid )/.test(line));
  if (flag !== undefined) return flag;
  const quoted = lines
    .map((line) => /"error": ?("(?:[^"\\]|\\.)*")/.exec(line)?.[1])
    .findLast((match) => match !== undefined);
  return quoted === undefined ? lines.at(-1)?.slice(0, 500) : (JSON.parse(quoted) as string);
}
