import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import type { ClusterSpec, NodeSpec, Plugin } from '../../../client/core.js';
import { toReleasedHost } from '../../../compat/host.js';
import { modelHost } from '../../fakes/model-host.js';
import { modelSystem } from '../../fakes/model-system.js';
import type { Model } from '../../fakes/model.js';
import { clusterNameOf, modelOf, smallModel, textOf } from './models.js';

/* Model clusters for real workers. Each is a file in the folder `MODEL_FLEET`: it outlives a worker, and two can share it. */

const directory = process.env['MODEL_FLEET'] ?? '';
const known = new Map<string, { text: string; readonly model: Model }>();

process.once('exit', () => {
  writeFileSync(join(directory, `${process.pid}.peak`), String(process.resourceUsage().maxRSS * 1024));
});

async function withModel(name: string, use: (model: Model) => unknown): Promise<unknown> {
  const file = join(directory, `${name}.json`);
  const text = readFileSync(file, 'utf8');
  const last = known.get(name);
  const kept = last?.text === text ? last : { text, model: modelOf(text) };
  known.set(name, kept);
  try {
    return await use(kept.model);
  } finally {
    const changed = textOf(kept.model);
    if (changed !== kept.text) {
      kept.text = changed;
      writeFileSync(`${file}.${process.pid}`, changed);
      renameSync(`${file}.${process.pid}`, file);
    }
  }
}

type Call = (...args: unknown[]) => unknown;

/** A port whose calls go to the model of the cluster or node that they are about. */
function dispatched<Port extends object>(portOf: (model: Model) => Port): Port {
  const parts = Object.entries(portOf(smallModel())).map(([key, part]: [string, unknown]) => {
    const partOf = (model: Model): unknown => Reflect.get(portOf(model), key);
    if (['switchover', 'scratch', 'settings'].includes(key))
      return [key, dispatched((model) => partOf(model) as object)];
    // These answer at once, and the same for every model.
    if (typeof part !== 'function' || ['launch', 'scratchNode'].includes(key)) return [key, part];
    const call = (about: ClusterSpec | NodeSpec, ...more: unknown[]) =>
      withModel('nodes' in about ? about.name : clusterNameOf(about), (model) =>
        (partOf(model) as Call)(about, ...more),
      );
    return [key, call];
  });
  return Object.fromEntries(parts) as Port;
}

export default {
  protocol: 1,
  systems: { model: { settings: z.object({}), create: () => dispatched(modelSystem) } },
  hosts: {
    model: {
      settings: z.object({ kind: z.literal('model'), cluster: z.string() }),
      create: () => dispatched((model) => toReleasedHost(modelHost(model), modelHost(model)({} as NodeSpec))),
    },
  },
} satisfies Plugin;
