import { createAdapters } from '../../adapters/registry/adapters.js';
import { loadPlugins } from '../../adapters/registry/plugins.js';
import { createSecretResolver } from '../../adapters/registry/secrets.js';
import { runProbe, stopSignal } from './process.js';

/*
 * runner.ts starts this module as a detached process. The arguments are the configuration file and plugin
 * modules.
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
