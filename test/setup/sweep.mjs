// Waits until stdin closes, which happens however the parent test run ends. Then kills the processes that
// still use the run's temporary directory (the only argument) and removes it.
import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';

const [directory] = process.argv.slice(2);
if (!directory?.includes('rollgate')) throw new Error('the folder of a test run must be given');
// Ctrl-C signals the whole process group, but this process must survive to clean up.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => undefined);

const output = (program, args) =>
  execFileSync(program, args, {
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
    env: { PATH: process.env.PATH },
  }).split('\n');

/** Returns the PIDs of processes whose command line or environment mentions the directory. */
const remaining = () =>
  output('ps', ['axeww', '-o', 'pid=,command='])
    .filter((line) => line.includes(directory))
    .map((line) => Number.parseInt(line, 10))
    .filter((pid) => pid !== process.pid && pid !== process.ppid);

process.stdin.resume().once('end', async () => {
  for (let round = 0; round < 50; round++) {
    const pids = remaining();
    if (pids.length === 0) break;
    for (const pid of pids) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch {
        // The process has already exited.
      }
    }
    await delay(100);
  }
  for (const line of output('mount', [])) {
    const mountPoint = / on (.+?) (?:type |\()/.exec(line)?.[1];
    if (mountPoint?.startsWith(directory)) output('umount', [mountPoint]);
  }
  rmSync(directory, { recursive: true, force: true, maxRetries: 10, retryDelay: 100 });
});
