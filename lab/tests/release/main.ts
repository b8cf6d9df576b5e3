import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { inCheckout } from '../../checkout.js';
import { recordInterfaces } from './interfaces.js';
import { recordRuns } from './runs.js';

/*
 * Records the fixtures of a release with the code of this checkout. The argument is a copy of the previous
 * release's directory in `test/releases`. Hand-written fixtures are kept, and all others are replaced.
 */

const directory = resolve(process.argv[2] ?? '');
if (!existsSync(join(directory, 'commands.json'))) {
  console.error("The argument must be a directory with a copy of the previous release's fixtures.");
  process.exitCode = 2;
} else if (execFileSync('git', ['ls-files', directory], { cwd: inCheckout() }).length > 0) {
  console.error(`${directory} is tracked by Git, and released fixtures must not change. Use a new copy.`);
  process.exitCode = 2;
} else {
  await recordInterfaces(directory);
  await recordRuns(directory);
}
