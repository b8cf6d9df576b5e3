import { expect, test } from 'vitest';
import { z } from 'zod';
import { type Host, fromReleasedHost, toReleasedHost } from '../../../adapters/registry/released-host.js';
import type { PluginSystemDependencies } from '../../../client/core.js';
import { NodeSpec } from '../../../core/index.js';
import { createAdapters } from '../../../adapters/registry/adapters.js';
import { noPlugins } from '../../../adapters/registry/plugins.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';

const requiredMethods =
  'status claim holder hold release verifyArtifact stop install start installed readFile readHead writeFile removeFile readMode writeMode scratchNode programsFor dataFacts copyData makeDataDirectory moveDataAside adoptData removeScratch runTool'.split(
    ' ',
  );
const optionalMethods =
  'nextStart identify releaseTimers obstacles fetch setErrand callOffErrand quicken'.split(' ');

const nodeOf = (host: object) => NodeSpec.parse({ id: 'n-1', address: 'localhost:1', host });
const node = nodeOf({ kind: 'rack' });

/** A host whose methods are inherited, as those of a class are, and return how they were called. */
function echoingHost(methods: readonly string[]): Host {
  const echo = (name: string) =>
    function (this: unknown, ...args: unknown[]) {
      return { name, args, self: this };
    };
  return Object.create(Object.fromEntries(methods.map((name) => [name, echo(name)])));
}

test.each([
  ['only the required methods', requiredMethods],
  ['all methods', [...requiredMethods, ...optionalMethods]],
])('R-KEEP-1: a released host with %s receives every call unchanged', async (_title, methods) => {
  const host = echoingHost(methods);
  const bound = fromReleasedHost(host, node);
  expect(bound.has('watchdog')).toBe(methods.includes('setErrand'));
  const roundTrip = toReleasedHost(() => bound, bound);
  expect(Object.keys(roundTrip).sort()).toEqual([...methods].sort());
  for (const name of methods) {
    const call = await Reflect.get(roundTrip, name)(node, 1, 2);
    expect(call).toMatchObject({ name, args: [node, 1, 2] });
    expect(call.self).toBe(host);
  }
});

test("R-KEEP-1: a plugin's system receives its own host object, and built-in hosts in the released shape", () => {
  const rack = echoingHost(requiredMethods);
  const received: Host[] = [];
  const create = ({ host, system }: PluginSystemDependencies) => {
    received.push(host(node), host(nodeOf({ kind: 'local', directory: '/srv/n-1' })));
    return system('program');
  };
  const plugins = {
    ...noPlugins,
    hosts: { rack: { settings: z.object({ kind: z.literal('rack') }), create: () => rack } },
    systems: { custom: { settings: z.object({}), create } },
  };
  createAdapters({ secrets: createSecretResolver(), plugins }).system('custom');
  expect(received[0]).toBe(rack);
  expect(Object.keys(received[1] ?? {}).sort()).toEqual([...requiredMethods, 'obstacles'].sort());
});
