import { mkdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type ActivityDependencies, effectInProgress } from '../activities/index.js';
import { createAdapters } from '../registry/adapters.js';
import type { Plugins } from '../registry/plugins.js';
import { createHistoryChecker } from '../probe/history-checker.js';
import { createProbeRunner } from '../probe/runner.js';
import { writeArtifacts } from '../report/write-artifacts.js';
import { createSecretResolver } from '../registry/secrets.js';

interface WiringOptions {
  readonly artifacts: string;
  /** The ID of the Temporal namespace. See {@link ActivityDependencies.temporal}. */
  readonly temporal: string;
  readonly plugins?: Plugins;
  /**
   * The path of the binary built from `lab/programs/linearizability`. The default is
   * `ROLLGATE_HISTORY_CHECKER`.
   */
  readonly historyChecker?: string;
}

/**
 * Creates the dependencies of the activities: the system, host and router adapters, the runner of the write
 * probe, and the storage for reports and backups.
 */
export function wireDependencies(options: WiringOptions): ActivityDependencies {
  const directory = resolve(options.artifacts);
  const checker = options.historyChecker ?? process.env['ROLLGATE_HISTORY_CHECKER'] ?? '';
  const secrets = createSecretResolver();
  const { plugins } = options;
  const scratch = join(directory, 'copies');
  const { system, host, router } = createAdapters({ secrets, plugins, scratch, effect: effectInProgress });
  return {
    system: (cluster) => system(cluster.system),
    host,
    router,
    probe: createProbeRunner({
      system,
      directory,
      entry: fileURLToPath(new URL('../probe/main.js', import.meta.url)),
      plugins: plugins?.modules,
      history: createHistoryChecker({ program: checker === '' ? undefined : resolve(checker) }),
    }),
    secrets,
    temporal: options.temporal,
    writeArtifacts: (state) => writeArtifacts(state, directory),
    backupFile: async (runId, name) => {
      const backups = join(directory, runId, 'backups');
      await mkdir(backups, { recursive: true, mode: 0o700 });
      return join(backups, `${name}.db`);
    },
  };
}
