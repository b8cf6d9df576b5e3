import { identityKey } from '../../../core/identity.js';
import { type EffectContext, messageOf, type NodeSpec, RollgateError } from '../../../core/index.js';
import { loadScript } from '../../shell/load-script.js';
import { quoted } from '../../shell/invocation.js';

/*
 * A run records (pins) the identity of each host when it starts, and verifies it before every script. An
 * address that moves to another host therefore cannot cause changes there.
 */

export const printIdentity = `${loadScript(import.meta.url, './host-identity.sh')}\necho "$machine_id$macs"`;

const verifyScript = loadScript(import.meta.url, './verify-host.sh');

const pinnedHost = (node: NodeSpec, ctx: EffectContext): string | undefined =>
  ctx.identities?.[identityKey(node)]?.host;

/** The identity check and the script use one connection, so the address cannot move between them. */
export function onPinnedHost(node: NodeSpec, script: string, ctx: EffectContext): string {
  const pinned = pinnedHost(node, ctx);
  if (pinned === undefined) return script;
  // The subshell preserves the script's own arguments. On a mismatch, the check prints `unexpected host
  // identity [...]` and kills the shell, so the text arrives in a connection error.
  return `(\nset -- ${pinned.split(' ').map(quoted).join(' ')}\n${verifyScript}\n) || exit\n${script}`;
}

/**
 * Returns IDENTITY_CHANGED if the check of {@link onPinnedHost} caused the error, and otherwise undefined.
 */
export function asWrongHost(node: NodeSpec, error: unknown, ctx: EffectContext): RollgateError | undefined {
  const actual = /unexpected host identity \[(.*?)\]/.exec(messageOf(error))?.[1];
  if (actual === undefined) return undefined;
  return new RollgateError(
    'IDENTITY_CHANGED',
    `the host.machine setting of ${node.id} now reaches a different host than at the start of the run (found machine ID and MAC addresses ${actual}, expected ${pinnedHost(node, ctx) ?? ''})`,
    `Nothing was changed on the unexpected host. Point the address back at the original host and retry. If the address is a virtual IP or the host was replaced, abort the run and start a new one with the permanent address of ${node.id}.`,
    { cause: error },
  );
}
