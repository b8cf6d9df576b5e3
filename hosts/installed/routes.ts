import type { Quickened, Quickening } from '../../core/index.js';
import { outputLines } from '../../shell/output.js';
import { setErrand } from '../../shell/watchdog.js';
import { program } from '../../shell/load-script.js';
import { sha256Hex } from '../artifact-digest.js';
import type { Machine } from './machine.js';
import { must, unknownHost } from './unknown.js';

const findSlow = program(import.meta.url, './find-slow-routes.sh');
const quicken = program(import.meta.url, './enable-quickack.sh');
const restore = program(import.meta.url, './restore-routes.sh');

const notPermitted = 77;

/** The machine is told to give its routes back before they are changed: nobody of ours has to live for that. */
export async function quickenRoutes(
  machine: Machine,
  { program: runs, peers, forMs }: Quickening,
): Promise<Quickened> {
  const found = await machine.asLogin(findSlow, [runs, ...peers]);
  if (found.code === notPermitted) return 'not-permitted';
  const addresses = outputLines(must(machine, 'read the routing table', found).stdout);
  if (addresses.length === 0) return 'not-needed';
  // An errand that is set again keeps its arguments, so those of another cluster need another one.
  const name = `routes-${sha256Hex(addresses.join()).slice(0, 8)}`;
  const errand = { name, afterMs: forMs, script: restore, args: addresses };
  if (!(await setErrand((script, args) => machine.asLogin(script, args), errand, machine.ctx)))
    throw unknownHost(
      machine.node,
      'cannot change network routes while the watchdog is restoring their original settings',
    );
  await machine.query('change the network routes', quicken, [name, ...addresses]);
  return 'borrowed';
}
