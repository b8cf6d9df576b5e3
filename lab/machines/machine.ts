import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { inCheckout } from '../checkout.js';

/** Debian machines of `with-machines.sh`, which everything here runs beside: lab-a1, lab-a2 ... with a root shell by ssh. */
export const machineName = (number: number): string => `lab-a${number}`;
export const machineAddress = (number: number): string => `10.78.0.${number}`;

export function sshConfig(): string {
  const path = process.env['LAB_SSH_CONFIG'];
  if (path === undefined)
    throw new Error('there are no machines here: start this by lab/machines/with-machines.sh');
  return path;
}

/** Where the `/srv/disk` of each lies. */
export const realDisk = (): string => dirname(dirname(sshConfig()));

/** Run a script there as root. @returns what it wrote. @throws Error with its last words */
export async function onMachine(number: number, script: string): Promise<string> {
  const child = spawn('ssh', ['-F', sshConfig(), machineName(number), 'bash -es'], { stdio: 'pipe' });
  let [out, err] = ['', ''];
  child.stdout.on('data', (chunk: Buffer) => (out += chunk.toString()));
  child.stderr.on('data', (chunk: Buffer) => (err += chunk.toString()));
  child.stdin.on('error', () => undefined);
  child.stdin.end(script);
  const [code] = (await once(child, 'close')) as [number | null];
  if (code === 0) return out.trim();
  throw new Error(`${machineName(number)}: exit code ${String(code)}: ${(err || out).trim().slice(-2000)}`);
}

const lab = (...args: string[]) => promisify(execFile)(inCheckout('lab/machines/lab.sh'), args);

/** Run a program of the lab once more, beside three machines. @returns its exit code; 69: machines cannot run here, and it has said why */
export async function besideMachines(program: string, args: readonly string[]): Promise<number> {
  const beside = ['3', process.execPath, inCheckout(program), ...args];
  const child = spawn(inCheckout('lab/machines/with-machines.sh'), beside, { stdio: 'inherit' });
  const [code] = (await once(child, 'exit')) as [number | null];
  return code ?? 1;
}

/** It loses its power: nothing is flushed that was not. */
export const cutPower = (number: number) => lab('cut', String(number));
export const isUp = (number: number): boolean =>
  existsSync(join(dirname(sshConfig()), machineName(number), 'pid'));
/** Boot it again, with its disk, or one more (there can be nine); returns when everything there has started. */
export async function boot(number: number): Promise<void> {
  await lab('on', String(number));
  await lab('wait_on', String(number));
}

/** It is gone with all its files: the next one of that number is a new machine. */
export const scrap = (number: number) => lab('scrap', String(number));

/** Replace all machines by new ones, as they are at the start of `with-machines.sh`. */
export const resetMachines = (): Promise<unknown> => lab('reset');

/** Let the user `rollgate` log in there, with these rights and no others: a file for sudo. */
export const letIn = (rights: string): string => `
  id rollgate >/dev/null 2>&1 || useradd -m -s /bin/sh rollgate
  install -d -m 700 -o rollgate -g rollgate /home/rollgate/.ssh
  install -m 600 -o rollgate -g rollgate /root/.ssh/authorized_keys /home/rollgate/.ssh/
  cat > /etc/sudoers.d/rollgate <<'RIGHTS'
${rights}RIGHTS
  chmod 440 /etc/sudoers.d/rollgate; visudo -cqf /etc/sudoers.d/rollgate`;

/** Runs what follows there as root, with its input and output, as `docker exec -i` does for a container. */
export async function commandInto(number: number): Promise<string[]> {
  const pidFile = join(dirname(sshConfig()), machineName(number), 'pid');
  const outside = (await readFile(pidFile, 'utf8')).trim();
  const { stdout } = await promisify(execFile)('pgrep', ['-P', outside]);
  return ['nsenter', '--target', stdout.trim(), '--mount', '--uts', '--ipc', '--net', '--pid'];
}
