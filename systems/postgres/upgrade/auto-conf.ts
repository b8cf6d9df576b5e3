/* Edits the text of `postgresql.auto.conf`, for stopped servers on which `ALTER SYSTEM` is unavailable. */

export const autoConf = 'postgresql.auto.conf';

/**
 * Matches `name = 'value'` and captures the value, which may contain doubled quotes and backslash escapes.
 * https://www.postgresql.org/docs/17/config-setting.html
 */
const linePattern = (name: string): RegExp =>
  new RegExp(`^\\s*${name}\\s*=?\\s*'((?:[^'\\\\]|''|\\\\.)*)'.*$`, 'gm');

/**
 * Returns the value from the setting's last line, which takes precedence, or `undefined` if there is none.
 */
export const readSetting = (text: string, name: string): string | undefined =>
  [...text.matchAll(linePattern(name))]
    .at(-1)?.[1]
    ?.replaceAll(/''|\\(.)/g, (_, escaped = "'") => String(escaped));

export function writeSetting(text: string, name: string, value: string): string {
  const rest = text.replaceAll(new RegExp(`${linePattern(name).source}\\n?`, 'gm'), '');
  const separator = rest === '' || rest.endsWith('\n') ? '' : '\n';
  return `${rest}${separator}${name} = '${value.replaceAll(/['\\]/g, '$&$&')}'\n`;
}
