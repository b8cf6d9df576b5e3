import { execFile, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';
import { inCheckout } from '../checkout.js';

/* Runs commands in the Kubernetes test cluster. The calling process must run under `lab.sh run`. */

const labScript = inCheckout('lab/kubernetes/lab.sh');

/** The namespace of the sample StatefulSets. */
export const namespace = 'data';

/** The address at which pods reach this process, or undefined outside the test cluster. */
export const nodeAddress = process.env['LAB_NODE_ADDRESS'];

/** Runs the current script again in the test cluster, and returns its exit code. */
export const rerunWithKubernetes = (): number =>
  spawnSync(labScript, ['run', ...process.argv], { stdio: 'inherit' }).status ?? 1;

/** Returns the output of a command that receives `input` as JSON. */
export async function execute(command: string, args: readonly string[], input?: object): Promise<string> {
  const running = promisify(execFile)(command, args, { maxBuffer: 2 ** 26 });
  running.child.stdin?.end(input && JSON.stringify(input));
  return (await running).stdout.trim();
}

export const kubectl = (...args: string[]): Promise<string> => execute('kubectl', ['-n', namespace, ...args]);

export const apply = (...items: object[]): Promise<string> =>
  execute('kubectl', ['-n', namespace, 'apply', '--server-side', '-f', '-'], {
    apiVersion: 'v1',
    kind: 'List',
    items,
  });

export const imageName = (name: string): string => `lab.invalid/${name}`;

const images = new Map<string, Promise<unknown>>();

/** Creates an image with the files in `/bin` unless this process has done so, and returns its reference. */
export async function buildImage(
  name: string,
  files: readonly string[],
  entrypoint?: readonly string[],
): Promise<string> {
  const args = [`ENTRYPOINT=${JSON.stringify(entrypoint ?? null)}`, labScript, 'image', name, ...files];
  if (!images.has(name)) images.set(name, execute('env', args));
  await images.get(name);
  return imageName(name);
}
