import type { NextStart } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import type { Machine } from '../machine.js';

const look = program(import.meta.url, './next-start.sh');

/** What systemd gives the program of a node at its next start, which its process may not have yet; `undefined`: others start it. */
export async function nextStart(machine: Machine): Promise<NextStart | undefined> {
  if (machine.service.kind !== 'systemd') return undefined;
  const said = await machine.query('read the systemd unit configuration', look, [machine.service.unit]);
  const [shown = '', ...words] = said.split('\0');
  const env = shownVariables(/^Environment=(.*)$/m.exec(shown)?.[1] ?? '');
  const unread: { path: string; changedAt?: string }[] = [];
  for (let at = 0; at + 4 <= words.length; at += 4) {
    const [path = '', changed = '', text = '', isRead] = words.slice(at, at + 4);
    // What a later file says counts.
    if (isRead === 'yes') Object.assign(env, variablesIn(text));
    else unread.push({ path, ...(changed && { changedAt: new Date(Number(changed) * 1000).toISOString() }) });
  }
  const command = /^ExecStart=\{ path=.*? ; argv\[\]=(.*?) ; ignore_errors=/m.exec(shown)?.[1] ?? '';
  const isAtBoot = /^UnitFileState=enabled$/m.test(shown);
  return { command: expanded(command, env), env, unread, ...(isAtBoot && { isAtBoot }) };
}

/** Of a file, https://www.freedesktop.org/software/systemd/man/latest/systemd.exec.html#EnvironmentFile= */
function variablesIn(text: string): Record<string, string> {
  const line =
    /^[ \t]*([A-Za-z_]\w*)[ \t]*=((?:[ \t]*(?:'[^']*'|"(?:\\[^]|[^"\\])*"))*)[ \t]*((?:\\[^]|[^\n\\])*)$/gm;
  return Object.fromEntries(
    [...text.matchAll(line)].map(([, name = '', quoted = '', plain = '']) => [
      name,
      [...quoted.matchAll(/'([^']*)'|"((?:\\[^]|[^"\\])*)"/g)]
        .map(([, single, double = '']) => single ?? double.replace(/\\\n/g, '').replace(/\\(["\\`$])/g, '$1'))
        .join('') + plain.trimEnd().replace(/\\([^])/g, (_, c: string) => (c === '\n' ? '' : c)),
    ]),
  );
}

/** As systemctl shows variables: the whole of one is quoted where it has to be. */
const shownVariables = (shown: string): Record<string, string> =>
  Object.fromEntries(
    [...shown.matchAll(/"((?:\\.|[^"\\])*)"|[^ ]+/g)].map(
      ([bare, quoted]: readonly (string | undefined)[]) => {
        const one = quoted?.replace(/\\(["\\`$])/g, '$1') ?? bare ?? '';
        return [one.slice(0, one.indexOf('=')), one.slice(one.indexOf('=') + 1)];
      },
    ),
  );

/** A variable that is a word of its own becomes as many as it holds; in braces it is put in as it is. */
const expanded = (command: string, env: Readonly<Record<string, string>>): string[] =>
  command
    .split(' ')
    .flatMap((word) => {
      const name = /^\$([A-Za-z_]\w*)$/.exec(word)?.[1];
      if (name !== undefined) return wordsIn(env[name] ?? '');
      return word.replace(/\$(?:\$|\{(\w+)\})/g, (_, inner?: string) =>
        inner === undefined ? '$' : (env[inner] ?? ''),
      );
    })
    .filter((word) => word !== '');

const wordsIn = (text: string): string[] =>
  (text.match(/(?:'[^']*'|"[^"]*"|\S)+/g) ?? []).map((word) =>
    word.replace(/'([^']*)'|"([^"]*)"/g, (_, single?: string, double?: string) => single ?? double ?? ''),
  );
