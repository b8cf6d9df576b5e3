import { RollgateError } from '../../core/errors.js';
import type { CheckSpec } from '../../core/hooks/spec.js';
import { SecretRef } from '../../core/spec-values.js';
import { unpack } from '../../adapters/temporal/train-payload.js';
import { agentVariable } from './environment.js';
import type { Needs } from './protocol.js';
import type { Environment } from './state.js';

/**
 * Finds what a workflow's input requires from the environment of the command that submits it.
 * @throws `USAGE` if the input requires a worker other than the embedded ones.
 */
export function needsOf(workflowId: string, input: unknown, env: Environment): Needs {
  const variables = new Set<string>();
  let runsCommands = false;
  const addIfSet = (name: string): void => {
    if (env[name]) variables.add(name);
  };
  const visit = (value: unknown): void => {
    if (typeof value === 'string' && value.startsWith('env:') && SecretRef.safeParse(value).success)
      addIfSet(value.slice('env:'.length));
    if (typeof value !== 'object' || value === null) return;
    const { kind, system, settings, command, fleet, packs, checks } = value as Record<string, unknown>;
    if (Array.isArray(checks)) rejectWorkflowChecks(checks as (Partial<CheckSpec> | null)[]);
    if (kind === 'ssh') addIfSet(agentVariable);
    // The driver falls back to PGPASSWORD and then to ~/.pgpass, so it also matters that the variable is not set.
    if (system === 'postgres' && settings && !(settings as { password?: string }).password)
      variables.add('PGPASSWORD');
    if (Array.isArray(command)) runsCommands = true;
    if (fleet && Array.isArray(packs)) visit((packs as string[]).map(unpack));
    Object.values(value).forEach(visit);
  };
  visit(input);
  return { workflowId, variables: [...variables], runsCommands };
}

function rejectWorkflowChecks(checks: readonly (Partial<CheckSpec> | null)[]): void {
  const name = checks.find((check) => check?.workflow?.type !== undefined)?.name;
  if (name === undefined) return;
  throw new RollgateError(
    'USAGE',
    `check "${name}" runs a workflow, but your own workers cannot use the embedded Temporal service`,
    'Set TEMPORAL_ADDRESS to the service that runs the workflow, or use another type of check.',
  );
}
