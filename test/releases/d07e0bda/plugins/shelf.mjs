// A sample third-party plugin that uses only the package's public exports. It defines a system backed by an
// adapter executable (`shelf`), a host kind (`rack`), and a router that keeps one file per drained node in a
// directory (`doors`).
import { appendFile, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { RollgateError } from 'rollgate/core';
import { z } from 'zod';

/** A file that records which processes loaded the plugin: the worker and its probe. */
const loads = process.env.SHELF_PLUGIN_LOADS;
if (loads !== undefined) await appendFile(loads, `${process.argv[1]}\n`);

const ShelfSettings = z.strictObject({
  adapter: z.array(z.string()).min(1).describe('The admin command, and what speaks for it.'),
  process: z.literal('shelf').default('shelf'),
  parameters: z.record(z.string(), z.string()).default({}).describe('Where its nodes find each other.'),
});

const Rack = z.strictObject({
  kind: z.literal('rack'),
  directory: z
    .string()
    .startsWith('/')
    .describe('Of the node: its settings, its data, and a link to its release.'),
  script: z.string().describe('What its team runs it with.'),
  user: z.string(),
});

/** Converts a `rack` node to the built-in host kind `installed`. Returns any other value unchanged. */
function asInstalled(node) {
  if (node?.host?.kind !== 'rack') return node;
  const { directory, script, user } = Rack.parse(node.host);
  const run = (verb) => [script, directory, verb];
  const host = {
    kind: 'installed',
    machine: { kind: 'local' },
    dataDir: join(directory, 'data'),
    user,
    service: { kind: 'command', start: run('start'), stop: run('stop'), status: run('status') },
    package: { kind: 'command', version: run('version'), check: run('check'), install: run('install') },
  };
  return { ...node, host };
}

/** Delegates every call to the `installed` host, converting the nodes among its arguments. */
const createRack = ({ installed }) =>
  Object.fromEntries(
    Object.entries(installed).map(([name, member]) => [
      name,
      typeof member === 'function' ? (...args) => member(...args.map(asInstalled)) : member,
    ]),
  );

const Doors = z.strictObject({
  kind: z.literal('doors'),
  directory: z.string().startsWith('/', 'an absolute path').describe('A file in it closes a node.'),
});

/** @returns {import('../../../core/index.js').Router} */
const createDoors = ({ settings: { directory } }) => {
  const listDrained = async ({ name }) => {
    try {
      return await readdir(directory);
    } catch (error) {
      throw new RollgateError('SYSTEM_UNREACHABLE', `the doors of ${name} cannot be seen`, 'Mount them.', {
        cause: error,
      });
    }
  };
  return {
    async drain(cluster, node) {
      if ((await listDrained(cluster)).includes(node.id)) return;
      await writeFile(join(directory, node.id), '');
      await appendFile(`${directory}.log`, `${node.id} closed\n`);
    },
    async restore(cluster, node) {
      await listDrained(cluster);
      await rm(join(directory, node.id), { force: true });
      await appendFile(`${directory}.log`, `${node.id} open\n`);
    },
    state: async (cluster, node) => ((await listDrained(cluster)).includes(node.id) ? 'drained' : 'routed'),
  };
};

/** @satisfies {import('../../../core/index.js').Plugin} */
export default {
  protocol: 1,
  systems: {
    shelf: { settings: ShelfSettings, create: ({ system }) => ({ ...system('program'), name: 'shelf' }) },
  },
  hosts: { rack: { settings: Rack, create: createRack } },
  routers: { doors: { settings: Doors, create: createDoors } },
};
