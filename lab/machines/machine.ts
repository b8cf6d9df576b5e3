import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { inCheckout } from '../checkout.js';

/*
 * Controls the test machines: Debian containers named lab-a1, lab-a2 and so on, with root access over SSH.
 * The calling process must run under `with-machines.sh`; see `runWithMachines`.
 */

export const machineName = (number: number): string => `lab-a${number}`;
export const machineAddress = (number: number): string => `10.78.0.${number}`;

export function sshConfig(): string {
  const path = process.env['LAB_SSH_CONFIG'];
  if (path === undefined)
    throw new Error('the test machines are not running: run this command with lab/machines/with-machines.sh');
  return path;
}

/**
 * Returns the host directory that backs `/srv/disk` of all test machines. Their other files are in memory.
 */
export const realDisk = (): string => dirname(dirname(sshConfig()));

/**
 * Runs a Bash script as root on a test machine and returns its output.
 * @throws Error with the end of the output if the script fails
 */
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

/**
 * Runs a Node.js script with three test machines and returns its exit code. Code 69 means that this host
 * cannot run containers, and the reason has been printed.
 */
export async function runWithMachines(script: string, args: readonly string[]): Promise<number> {
  const command = ['3', process.execPath, inCheckout(script), ...args];
  const child = spawn(inCheckout('lab/machines/with-machines.sh'), command, { stdio: 'inherit' });
  const [code] = (await once(child, 'exit')) as [number | null];
  return code ?? 1;
}

/** Simulates a power failure by killing the container without a shutdown. */
export const cutPower = (number: number) => lab('cut', String(number));
export const isUp = (number: number): boolean =>
  existsSync(join(dirname(sshConfig()), machineName(number), 'pid'));
/** Boots a new or stopped test machine (1 to 9) and waits for its services. A stopped one keeps its files. */
export async function boot(number: number): Promise<void> {
  await lab('on', String(number));
  await lab('wait_on', String(number));
}

/** Destroys a test machine and its files. The next boot with this number creates a new one. */
export const destroyMachine = (number: number) => lab('scrap', String(number));

/** Replace all machines by new ones, as they are at the start of `with-machines.sh`. */
export const resetMachines = (): Promise<unknown> => lab('reset');

/** Returns a script that gives the user `rollgate` SSH access and exactly the given sudo rules. */
export const grantAccessScript = (sudoRules: string): string => `
  id rollgate >/dev/null 2>&1 || useradd -m -s /bin/sh rollgate
  install -d -m 700 -o rollgate -g rollgate /home/rollgate/.ssh
  install -m 600 -o rollgate -g rollgate /root/.ssh/authorized_keys /home/rollgate/.ssh/
  cat > /etc/sudoers.d/rollgate <<'SUDOERS'
${sudoRules}SUDOERS
  chmod 440 /etc/sudoers.d/rollgate; visudo -cqf /etc/sudoers.d/rollgate`;

/** Returns a command prefix that runs its arguments as root in a test machine, like `docker exec -i`. */
export async function execPrefix(number: number): Promise<string[]> {
  const pidFile = join(dirname(sshConfig()), machineName(number), 'pid');
  const nspawnPid = (await readFile(pidFile, 'utf8')).trim();
  const { stdout } = await promisify(execFile)('pgrep', ['-P', nspawnPid]);
  return ['nsenter', '--target', stdout.trim(), '--mount', '--uts', '--ipc', '--net', '--pid'];
}
