import type { Activities, ClusterSpec, EffectContext } from '../../core/index.js';
import type { FollowUp } from '../../core/ports/consumers.js';
import type { Health, HealthProblem } from '../../core/ports/safety.js';
import { pollInActivity } from '../effect.js';
import { observed } from '../observed.js';
import { describeUnread, type SafetyDependencies } from './read-facts.js';
import { isAcknowledged } from '../../core/risks.js';

export async function readHealth(
  deps: SafetyDependencies,
  cluster: ClusterSpec,
  ctx: EffectContext,
  expected?: readonly string[],
): Promise<Health> {
  const result = await observed(
    async () => deps.system(cluster).safety?.readHealth?.(cluster, ctx, expected),
    ctx,
  );
  if (result.kind === 'known') return result.value ?? { checks: [] };
  return { checks: [], unread: [{ what: 'signs of damage', reason: result.reason }] };
}

export const workingIn = ({ checks }: Health): string[] =>
  checks.flatMap(({ name, problem }) => (problem ? [] : name));

/** A check that passed in the plan and is no longer reported does not pass. */
export async function findDamage(
  deps: SafetyDependencies,
  { cluster, working, accept, timeoutMs }: Parameters<Activities['findDamage']>[0],
  ctx: EffectContext,
): ReturnType<Activities['findDamage']> {
  const findProblems = async (): Promise<(HealthProblem & { name: string })[]> => {
    const health = await readHealth(deps, cluster, ctx, working);
    return working.flatMap((name) => {
      const check = health.checks.find((other) => other.name === name);
      if (check) return check.problem ? { name, ...check.problem } : [];
      const message = [`could not verify that ${name}`, ...describeUnread(deps, [health])].join('; ');
      return { name, message, remedy: `make sure that ${name}` };
    });
  };
  const isExpected = ({ risks = [] }: HealthProblem): boolean =>
    risks.length > 0 && risks.every((risk) => isAcknowledged(risk, accept));
  const problems = await pollInActivity(
    findProblems,
    (found) => found.every((problem) => problem.isPermanent === true || isExpected(problem)),
    { timeoutMs, pollMs: 1000 },
    ctx,
  );
  const asTask = ({ message, remedy }: HealthProblem): FollowUp => ({
    what: deps.secrets.redact(message),
    command: remedy,
    code: 'DAMAGE_DETECTED',
  });
  const unexpected = problems.filter((problem) => !isExpected(problem));
  return {
    damaged: unexpected.map(({ name }) => name),
    unexpected: unexpected.map(asTask),
    acknowledged: problems.filter(isExpected).map(asTask),
  };
}
