import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RollgateError } from '../../core/index.js';

/** Keeps a signature that was made for another purpose, such as a Git commit, from being valid here. */
const namespace = 'rollgate';

function sshKeygen(args: readonly string[], input = ''): Promise<{ output?: string; errors: string }> {
  return new Promise((resolve, reject) => {
    const child = execFile('ssh-keygen', ['-Y', ...args], (error, stdout, stderr) => {
      if (error && typeof error.code !== 'number') {
        const remedy = 'Install the OpenSSH client, version 8.2 or later.';
        reject(new RollgateError('USAGE', `could not run ssh-keygen: ${error.message}`, remedy));
      } else resolve({ output: error ? undefined : stdout, errors: stderr.trim() });
    });
    // If ssh-keygen exits before it reads its input, its exit status reports the reason.
    child.stdin?.on('error', () => undefined).end(input);
  });
}

/** Signs with a private key file, or through ssh-agent if `keyFile` is a public key. */
export async function signText(text: string, keyFile: string): Promise<string> {
  const { output, errors } = await sshKeygen(['sign', '-q', '-n', namespace, '-f', keyFile], text);
  if (output !== undefined) return output;
  throw new RollgateError(
    'USAGE',
    `could not sign the request with ${keyFile}: ${errors}`,
    'Set --signing-key to a private SSH key, or to the .pub file of a key in ssh-agent.',
  );
}

export const bareKey = (key: string): string => key.split(' ', 2).join(' ');

/** Returns the public key that signed `text`, without its comment, or undefined if none of `keys` did. */
export async function findSigningKey(
  text: string,
  signature: string,
  keys: readonly string[],
): Promise<string | undefined> {
  const directory = await mkdtemp(join(tmpdir(), 'rollgate-signature-'));
  try {
    const [signersFile, signatureFile] = [join(directory, 'signers'), join(directory, 'signature')];
    const bareKeys = keys.map(bareKey);
    await writeFile(signersFile, bareKeys.map((key, index) => `${index} ${key}\n`).join(''));
    await writeFile(signatureFile, signature);
    const files = ['-f', signersFile, '-s', signatureFile];
    const index = (await sshKeygen(['find-principals', ...files])).output?.split('\n')[0];
    if (index === undefined) return undefined;
    const { output } = await sshKeygen(['verify', ...files, '-n', namespace, '-I', index], text);
    return output === undefined ? undefined : bareKeys[Number(index)];
  } finally {
    await rm(directory, { recursive: true });
  }
}
