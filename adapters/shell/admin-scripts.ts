import { quoted } from './invocation.js';
import { loadScript } from './load-script.js';
import type { RunScript, ScriptsForHost } from './scripts.js';

const runAsAdmin = loadScript(import.meta.url, './run-as-admin.sh');
const sudoHelpers = loadScript(import.meta.url, './sudo.sh');

/**
 * Runs scripts through the unrestricted sudo permission of an administrator, so that `asLogin` is root. Verify
 * the password first, because sudo would read the lines of a script as further attempts.
 */
export function adminScripts(asAdmin: RunScript, password: string): ReturnType<ScriptsForHost> {
  const asRoot =
    (owner = 'root'): RunScript =>
    (script, args, ...rest) =>
      asAdmin(
        runAsAdmin,
        [password, withArgs(`owner=${quoted(owner)}\n${sudoHelpers}\n${script}`, args)],
        ...rest,
      );
  return {
    asLogin: asRoot,
    as:
      (user) =>
      (script, args, ...rest) =>
        asRoot(user)(`printf '%s\\n' "$1" | as_owner /bin/sh`, [withArgs(script, args)], ...rest),
  };
}

const withArgs = (script: string, args: readonly string[]): string =>
  `(\ncd /; set -u -- ${args.map(quoted).join(' ')}\n${script}\n) </dev/null`;
