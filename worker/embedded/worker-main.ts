import { runWorkerProcess } from '../run.js';
import { openRequestAuth } from './auth/index.js';
import { log } from './child.js';
import { toFailure } from './protocol.js';
import type { WorkerMessage } from './workers.js';
import { artifactsDirectory } from './state.js';

/** Secret resolvers, SSH clients and new probes read `process.env` on each use. */
function adopt({ env, setup, directory }: WorkerMessage): void {
  for (const name of Object.keys(process.env)) if (!(name in env)) Reflect.deleteProperty(process.env, name);
  Object.assign(process.env, env);
  try {
    process.chdir(setup.cwd);
  } catch (error) {
    log(`Using ${directory} as the working directory: ${String(error)}`);
    process.chdir(directory);
  }
}

// The server stops with the supervisor, and the next supervisor starts its own workers.
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
const shutdown = new AbortController();
process.on('SIGTERM', () => shutdown.abort());

const first = await new Promise<WorkerMessage>((resolve) => process.once('message', resolve));
const { setup, directory, address } = first;
const acknowledge = (): void => void process.send?.({});
adopt(first);
process.on('message', (message: WorkerMessage) => {
  adopt(message);
  acknowledge();
});
try {
  await runWorkerProcess(
    { ...setup, artifacts: artifactsDirectory(directory), signal: shutdown.signal },
    { address, auth: await openRequestAuth(directory), onStarted: acknowledge },
  );
  process.exit(0);
} catch (error) {
  log(String(error));
  process.send?.({ error: toFailure(error, directory) }, () => process.exit(1));
}
