import type { StubHost } from './stub-host.js';

/** Logs in as a user whom sudo permits exactly these commands as root, and any command as another user. */
export function permitOnly(stubHost: StubHost, commands: readonly string[]): void {
  stubHost.login('rollgate', 1000);
  stubHost.write('permitted', `${commands.join('\n')}\n`);
  const entry = (users: string, rules: readonly string[]): string =>
    `Sudoers entry:\n    RunAsUsers: ${users}\n    Options: !authenticate\n    Commands:\n\t${rules.join('\n\t')}\n`;
  const rules = commands.map((command) => `/usr/bin/${command.replace(/[*?[\]]/g, '\\$&')}`);
  stubHost.write('rules', entry('ALL', ['/bin/sh']) + entry('root', rules));
  stubHost.stand(
    'sudo',
    `case "$*" in
      '-n -k -ll') cat "$desk/rules" ;;
      '-n -k -l '*) shift 3; grep -qxF -e "$*" "$desk/permitted" ;;
      '-n -u '*) shift 4; exec "$@" ;;
      *) shift; grep -qxF -e "$*" "$desk/permitted" && exec "$@" ;;
    esac`,
  );
}
