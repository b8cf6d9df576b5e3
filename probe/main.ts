import { createAdapters } from '../registry/adapters.js';
import { loadPlugins } from '../registry/plugins.js';
import { createSecretResolver } from '../registry/secrets.js';
import { runProbe, stopSignal } from './process.js';

/*
 * The entry point of the write probe (see process.ts), which runner.ts starts as a detached process.
 *
 * The probe writes to and reads from the cluster throughout a run, to measure downtime and detect lost
 * writes. It runs outside the Temporal worker so that it survives a worker crash. The arguments are the
 * configuration file that the worker wrote, and plugin modules that add adapters for other database systems.
 */

const [config, ...modules] = process.argv.slice(2);
if (config === undefined) {
  process.stderr.write(
    'Usage: node main.js <config.json> [plugin]...\nThe worker starts this process automatically.\n',
  );
  process.exit(2);
}
const secrets = createSecretResolver();
// The default handler would print the error without redacting secrets.
process.on('uncaughtException', (error) => {
  process.stderr.write(`${secrets.redact(error.stack ?? error.message)}\n`);
  process.exit(1);
});
const { system } = createAdapters({ secrets, plugins: await loadPlugins(modules) });
process.exit(await runProbe({ config, system, secrets, stop: stopSignal() }));
