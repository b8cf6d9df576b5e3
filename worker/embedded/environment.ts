import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { RollgateError } from '../../core/index.js';
import type { Claim, Environment } from './state.js';

/*
 * Decides which environment the workers have. Idle workers take the environment of the latest command. While a
 * workflow is unfinished, the variables that it has claimed keep their values, including across a reboot.
 */

export const agentVariable = 'SSH_AUTH_SOCK';

/** Sixteen bits detect a mistaken value, but match too many values to identify a secret. */
const checksum = (value = ''): string =>
  value === '' ? 'unset' : createHash('sha256').update(`rollgate:${value}`).digest('hex').slice(0, 4);

const satisfies = (claims: readonly Claim[], name: string, value: string | undefined): boolean =>
  claims.every(({ variables: { [name]: required } }) =>
    required === null ? Boolean(value) : required === undefined || required === checksum(value),
  );

const claimedNames = (claims: readonly Claim[]): string[] => [
  ...new Set(claims.flatMap((claim) => Object.keys(claim.variables))),
];

/** In an SSH session, an agent counts as forwarded unless `SSH_AGENT_PID` shows that it was started on this host. */
export const hasForwardedAgent = (env: Environment): boolean =>
  Boolean(env['SSH_CONNECTION']) && !env['SSH_AGENT_PID'] && Boolean(env[agentVariable]);

/** Returns the environment of the workers after a command has offered its own and asked for the `needed` variables. */
export function mergeEnvironment(
  current: Environment | undefined,
  offered: Environment,
  claims: readonly Claim[],
  needed: readonly string[] = [],
): Environment {
  if (claims.length === 0) return offered;
  // Even a new PG* variable could change how a run in progress connects.
  const additions = Object.entries(offered).filter(([name]) => !current || !name.startsWith('PG'));
  const merged = { ...Object.fromEntries(additions), ...current };
  for (const name of needed) merged[name] = offered[name];
  for (const name of claimedNames(claims))
    merged[name] = [current?.[name], offered[name]].find((value) => satisfies(claims, name, value));
  const agentSource = current && keepsAgent(current, offered, claims) ? current : offered;
  for (const name of [agentVariable, 'SSH_AGENT_PID', 'SSH_CONNECTION']) merged[name] = agentSource[name];
  return merged;
}

/** An agent that a run uses is replaced only if it is gone, or if a local agent can replace a forwarded one. */
function keepsAgent(current: Environment, offered: Environment, claims: readonly Claim[]): boolean {
  if (!offered[agentVariable]) return true;
  const isInUse = claimedNames(claims).includes(agentVariable) && existsSync(current[agentVariable] ?? '');
  return isInUse && (!hasForwardedAgent(current) || hasForwardedAgent(offered));
}

/** Returns the claimed secrets for which the workers do not use the offered value. */
export const conflictingNames = (
  env: Environment,
  offered: Environment,
  claims: readonly Claim[],
): string[] =>
  claimedNames(claims).filter(
    (name) => name !== agentVariable && (env[name] ?? '') !== (offered[name] ?? ''),
  );

export const claimVariables = (names: readonly string[], env: Environment): Claim['variables'] =>
  Object.fromEntries(names.map((name) => [name, name === agentVariable ? null : checksum(env[name])]));

/** Returns a claim that accepts rotated secrets, and no longer requires an SSH agent. */
export function withoutChecksums(claim: Claim): Claim {
  const secrets = Object.entries(claim.variables).filter(
    ([name, sum]) => name !== agentVariable && sum !== checksum(),
  );
  return { ...claim, variables: Object.fromEntries(secrets.map(([name]) => [name, null])) };
}

/** Workers must not start without a claimed variable, because the run would fail instead of waiting. */
export function whyWaiting(env: Environment, claims: readonly Claim[]): RollgateError | undefined {
  for (const claim of claims) {
    const missing = claimedNames([claim])
      .filter((name) => !satisfies([claim], name, env[name]))
      .join(', ');
    if (missing === '') continue;
    return new RollgateError(
      'SECRET_UNRESOLVED',
      `${claim.workflowId} is waiting to resume, because these environment variables are not set or have changed since it started: ${missing}`,
      `Set ${missing} and repeat this command. If a secret was rotated or an SSH agent is no longer needed, first run: rollgate embedded stop --force`,
    );
  }
  return undefined;
}
