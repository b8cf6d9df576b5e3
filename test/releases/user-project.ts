import { execFile } from 'node:child_process';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { inCheckout } from '../../lab/checkout.js';

/** A directory of somebody who uses what this checkout has built, as if npm had installed it there. */
export interface UserProject {
  readonly directory: string;
  copy(file: string): string;
  /** @returns what the compiler says of modules of the project, which it leaves beside them as JavaScript */
  compile(...files: string[]): Promise<string>;
  run(module: string, env?: Readonly<Record<string, string>>): Promise<Ended>;
  remove(): void;
}

interface Ended {
  readonly code: number | string;
  readonly stdout: string;
  readonly stderr: string;
}

export function createUserProject(): UserProject {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'rollgate-user-')));
  writeFileSync(join(directory, 'package.json'), '{ "private": true, "type": "module" }');
  mkdirSync(join(directory, 'node_modules'));
  symlinkSync(inCheckout(), join(directory, 'node_modules', 'rollgate'));
  for (const name of ['zod', '@types']) {
    symlinkSync(inCheckout('node_modules', name), join(directory, 'node_modules', name));
  }
  const node = (args: readonly string[], env = {}): Promise<Ended> =>
    new Promise((done) => {
      const options = { cwd: directory, env: { ...process.env, ...env } };
      execFile(process.execPath, args, options, (error, stdout, stderr) => {
        done({ code: error?.code ?? error?.signal ?? 0, stdout, stderr });
      });
    });
  return {
    directory,
    copy(file) {
      copyFileSync(file, join(directory, basename(file)));
      return join(directory, basename(file));
    },
    async compile(...files) {
      const options = ['--strict', '--target', 'es2022', '--module', 'nodenext', '--types', 'node'];
      const tsc = inCheckout('node_modules/.bin/tsc');
      return (await node([tsc, ...options, '--skipLibCheck', '--pretty', 'false', ...files])).stdout;
    },
    run: (module, env) => node([module], env),
    remove: () => rmSync(directory, { recursive: true, force: true }),
  };
}
