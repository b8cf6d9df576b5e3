import { readFile } from 'node:fs/promises';
import { RollgateError, type SecretRef, type SecretResolver } from '../../core/index.js';

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Shorter secrets are not redacted, because they would match ordinary words and offer no protection anyway.
 */
const minRedactedLength = 4;

/**
 * Creates the resolver for the secret references `env:NAME` and `file:/path`. It remembers every resolved
 * value so that `redact` can remove it from messages. Files are read on every call to pick up rotated
 * secrets, and one trailing newline is ignored.
 */
export function createSecretResolver(env: Environment = process.env): SecretResolver {
  const forms = new Set<string>();
  let pattern: RegExp | undefined;

  const remember = (value: string): string => {
    if (value.length < minRedactedLength) return value;
    for (const form of encodedForms(value)) forms.add(form);
    // Match the longest form first, because a shorter form may be a substring of it.
    const alternatives = [...forms].sort((a, b) => b.length - a.length).map((form) => RegExp.escape(form));
    pattern = new RegExp(alternatives.join('|'), 'g');
    return value;
  };

  return {
    async resolve(ref) {
      if (ref.startsWith('env:')) return remember(fromEnvironment(ref, env));
      if (ref.startsWith('file:/')) return remember(await fromFile(ref));
      // An invalid reference may be a literal secret, so the message omits it.
      throw new RollgateError(
        'SECRET_UNRESOLVED',
        'invalid secret reference (the value is hidden because it may be the secret itself)',
        'Use env:NAME or file:/absolute/path.',
      );
    },
    redact: (text) => (pattern ? text.replace(pattern, '[secret]') : text),
  };
}

function fromEnvironment(ref: SecretRef, env: Environment): string {
  const name = ref.slice('env:'.length);
  const value = Object.hasOwn(env, name) ? env[name] : undefined;
  if (value !== undefined && value !== '') return value;
  throw new RollgateError(
    'SECRET_UNRESOLVED',
    `could not resolve secret ${ref}: environment variable ${name} is ${value === undefined ? 'not set' : 'empty'}`,
    `Set ${name} in the worker's environment and restart the worker. With the embedded Temporal service, set it in your shell and repeat the command.`,
  );
}

async function fromFile(ref: SecretRef): Promise<string> {
  const path = ref.slice('file:'.length);
  const unresolved = (reason: string): RollgateError =>
    new RollgateError(
      'SECRET_UNRESOLVED',
      `could not resolve secret ${ref}: ${reason}`,
      `Store the secret in ${path} on the worker host, and make the file readable by the user that runs the worker.`,
    );
  let text: string;
  try {
    text = await readFile(path, 'utf8');
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? String(error.code) : 'an unknown error';
    throw unresolved(`reading the file failed with ${code}`);
  }
  const value = text.replace(/\r?\n$/, '');
  if (value === '') throw unresolved('the file is empty');
  return value;
}

/**
 * Returns the forms in which a secret can appear in a message: plain, URL-encoded, form-encoded, and
 * JSON-escaped once or twice (as in a logged error).
 */
function encodedForms(value: string): string[] {
  const json = JSON.stringify(value).slice(1, -1);
  return [value, json, JSON.stringify(json).slice(1, -1), ...urlForms(value)];
}

function urlForms(value: string): string[] {
  // `encodeURIComponent` throws on a lone surrogate.
  if (/\p{Surrogate}/u.test(value)) return [];
  const component = encodeURIComponent(value);
  const form = new URLSearchParams([['', value]]).toString().slice(1);
  const lowerHex = (text: string): string => text.replace(/%[0-9A-F]{2}/g, (escape) => escape.toLowerCase());
  return [component, lowerHex(component), encodeURI(value), form, lowerHex(form)];
}
