import { type EffectContext, listed, RollgateError } from '../../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';
import type { SetupContext } from '../../../systems/setup-context.js';
import type { SetupHost } from '../hosts.js';

/** A host on which scripts run as root. */
export interface AdminHost extends SetupHost {
  readonly ctx: EffectContext;
}

/** The changes to one host. `apply` is idempotent. */
export interface HostChanges {
  readonly host: string;
  /** Each text completes the sentence "On HOST, rollgate will ...". */
  readonly texts: readonly string[];
  readonly apply: () => Promise<void>;
}

/** Lists the changes, and applies them in order after one confirmation. Returns false if the operator declines. */
export async function confirmAndApply(
  { options, questions }: SetupContext,
  changes: readonly HostChanges[],
): Promise<boolean> {
  for (const text of new Set(changes.flatMap(({ texts }) => texts)))
    questions.tell(
      `\nOn ${listed(changes.flatMap(({ host, texts }) => (texts.includes(text) ? host : [])))}, rollgate will ${text}`,
    );
  questions.tell('');
  if (!(options.yes ?? (await questions.confirm('Make these changes?', '--yes')))) return false;
  for (const { apply } of changes) await apply();
  questions.tell('Made the changes listed above');
  return true;
}

/** Package downloads can take this long. */
const timeoutMs = 30 * 60_000;

/**
 * Runs a script of this directory, and returns its standard output.
 * @param action Completes the error message "could not ...".
 */
export async function runAsRoot(
  { name, scripts, ctx }: AdminHost,
  action: string,
  script: `./${string}.sh`,
  args: readonly string[],
): Promise<string> {
  const { code, stdout, stderr } = await scripts.asLogin()(
    loadScript(import.meta.url, script),
    args,
    ctx,
    timeoutMs,
  );
  if (code === 0) return stdout.toString();
  throw new RollgateError(
    'HOST_INSTALL_FAILED',
    `could not ${action} on ${name}: ${stderr.trim().slice(-2000) || `exit code ${code}`}`,
    'Fix the problem on the host and repeat the command.',
  );
}
