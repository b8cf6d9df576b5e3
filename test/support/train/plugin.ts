import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import type { ClusterSpec, NodeSpec } from '../../../core/spec.js';
import type { Plugin } from '../../../client/core.js';
import { toReleasedHost } from '../../../adapters/registry/released-host.js';
import { modelHost } from '../../fakes/model-host.js';
import { modelSystem } from '../../fakes/model-system.js';
import type { Model } from '../../fakes/model.js';
import { clusterNameOf, parseModel, smallModel, serializeModel } from './models.js';

/*
 * A plugin that gives real worker processes access to model clusters. Each model is a file in the directory
 * `MODEL_FLEET`, so it survives a worker crash and can be shared by two workers.
 */

const directory = process.env['MODEL_FLEET'] ?? '';
const cache = new Map<string, { text: string; readonly model: Model }>();

process.once('exit', () => {
  writeFileSync(join(directory, `${process.pid}.peak`), String(process.resourceUsage().maxRSS * 1024));
});

async function withModel(name: string, use: (model: Model) => unknown): Promise<unknown> {
  const file = join(directory, `${name}.json`);
  const text = readFileSync(file, 'utf8');
  const last = cache.get(name);
  const entry = last?.text === text ? last : { text, model: parseModel(text) };
  cache.set(name, entry);
  try {
    return await use(entry.model);
  } finally {
    const changed = serializeModel(entry.model);
    if (changed !== entry.text) {
      entry.text = changed;
      writeFileSync(`${file}.${process.pid}`, changed);
      renameSync(`${file}.${process.pid}`, file);
    }
  }
}

type Call = (...args: unknown[]) => unknown;

/** Returns a port that dispatches each call to the model of the cluster or node in its first argument. */
function dispatched<Port extends object>(portOf: (model: Model) => Port): Port {
  const parts = Object.entries(portOf(smallModel())).map(([key, part]: [string, unknown]) => {
    const partOf = (model: Model): unknown => Reflect.get(portOf(model), key);
    if (['switchover', 'scratch', 'settings'].includes(key))
      return [key, dispatched((model) => partOf(model) as object)];
    // These members are synchronous and identical for every model.
    if (typeof part !== 'function' || ['launch', 'scratchNode'].includes(key)) return [key, part];
    const call = (target: ClusterSpec | NodeSpec, ...args: unknown[]) =>
      withModel('nodes' in target ? target.name : clusterNameOf(target), (model) =>
        (partOf(model) as Call)(target, ...args),
      );
    return [key, call];
  });
  return Object.fromEntries(parts) as Port;
}

export default {
  protocol: 1,
  // Models have no clients, so they cannot perform the final test write.
  systems: {
    model: { settings: z.object({}), create: () => ({ ...dispatched(modelSystem), probe: undefined }) },
  },
  hosts: {
    model: {
      settings: z.object({ kind: z.literal('model'), cluster: z.string() }),
      create: () => dispatched((model) => toReleasedHost(modelHost(model), modelHost(model)({} as NodeSpec))),
    },
  },
} satisfies Plugin;
