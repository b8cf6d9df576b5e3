import { execFile } from 'node:child_process';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { inCheckout } from '../../../lab/checkout.js';

const main = inCheckout('dist/client/cli/main.js');
const inline = (code: string): string => `data:text/javascript,${encodeURIComponent(code)}`;

/** A module hook that writes the package of every import to standard error. */
const hook = inline(`
  import { writeSync } from 'node:fs';
  export async function resolve(specifier, context, next) {
    const resolved = await next(specifier, context);
    writeSync(2, /node_modules\\/(@[^/]+\\/)?[^/]+/.exec(resolved.url)?.[0].concat('\\n') ?? '');
    return resolved;
  }`);

/** Runs Node.js, and returns its output and the npm packages that it imported. */
async function traceImports(args: readonly string[]): Promise<{ stdout: string; packages: string[] }> {
  const register = inline(`import { register } from 'node:module'; register(${JSON.stringify(hook)});`);
  const { stdout, stderr } = await promisify(execFile)(process.execPath, ['--import', register, ...args], {
    maxBuffer: Infinity,
  });
  const packages = [...stderr.matchAll(/^node_modules\/(.+)$/gm)].map(([, name = '']) => name);
  return { stdout, packages: [...new Set(packages)].sort() };
}

describe('the packages that the command line loads', () => {
  it.each(['--help', '--version', 'completion bash', 'explain STUCK'])(
    'rollgate %s loads only Commander',
    async (command) => {
      expect((await traceImports([main, ...command.split(' ')])).packages).toEqual(['commander']);
    },
  );

  it('the help of every subcommand loads only Commander', async () => {
    const program = pathToFileURL(inCheckout('dist/client/cli/program.js')).href;
    const script = `
      import { buildProgram, runCli } from ${JSON.stringify(program)};
      const context = { stdout: process.stdout, stderr: process.stderr, env: {}, signal: new AbortController().signal };
      const paths = ({ commands }) => commands.flatMap((c) => [[], ...paths(c)].map((p) => [c.name(), ...p]));
      for (const path of paths(buildProgram(context).program)) await runCli([...path, '--help'], context);`;
    const { stdout, packages } = await traceImports(['--import', inline(script), '-e', '']);
    expect(stdout).toContain('Usage: rollgate major upgrade');
    expect(packages).toEqual(['commander']);
  });

  it.each(['schema', 'schema workflows'])('rollgate %s does not load Temporal', async (command) => {
    const { packages } = await traceImports([main, ...command.split(' ')]);
    expect(packages).toContain('zod');
    expect(packages.filter((name) => name.startsWith('@temporalio/'))).toEqual([]);
  });
});
