import {
  type ErrorCode,
  type GrowthFacet,
  type Obstacle,
  type Position,
  RollgateError,
  type StorageComparison,
  type StorageFacet,
  type StorageView,
  type WhichStorage,
} from '../../core/index.js';
import type { Model } from './model.js';

/* Simulates the disks of a `Model`, and implements cluster growth and storage changes on them. */

interface Storage {
  serves: StorageView['serves'];
  /** The state of the inactive storage, if there is one. */
  other?: 'exported' | 'made' | 'fed' | 'half-removed';
}

export interface ModelDisks {
  /** Whether the system lacks the `growth` and `storage` facets. */
  areFixed: boolean;
  readonly empty: Set<string>;
  /** The nodes that have data but have not been admitted yet. */
  readonly joining: Set<string>;
  readonly storages: Map<string, Storage>;
  obstacles: Obstacle[];
  /** The tasks for the files that the removal of a storage keeps. */
  kept: { what: string; command: string }[];
  stopsNode: boolean;
  /** The nodes that fail to start on their new storage. */
  readonly unusable: Set<string>;
  /** The nodes on which removing a storage fails halfway. */
  readonly sticking: Set<string>;
  wire: (node: string, on: Storage['serves']) => string;
  compared: (node: string, nth: 1 | 2) => Partial<StorageComparison>;
}

export const newDisks = (): ModelDisks => ({
  areFixed: false,
  empty: new Set(),
  joining: new Set(),
  storages: new Map(),
  obstacles: [],
  kept: [],
  stopsNode: true,
  unusable: new Set(),
  wire: () => 'protocol 1',
  compared: () => ({}),
  sticking: new Set(),
});

/** Turns the given nodes into new hosts without data. */
export function withoutData(model: Model, ids: readonly string[]): Model {
  for (const id of ids) {
    Object.assign(model.node(id), {
      running: false,
      ours: false,
      guard: undefined,
      frozen: undefined,
      log: [],
    });
    model.disks.empty.add(id);
    model.disks.joining.delete(id);
  }
  return model;
}

export function storageAt({ disks }: Model, node: string): Storage {
  const storage = disks.storages.get(node) ?? { serves: 'old' };
  disks.storages.set(node, storage);
  return storage;
}

export function canStart(model: Model, node: string): boolean {
  const { serves } = storageAt(model, node);
  return (
    !model.disks.empty.has(node) &&
    (serves === 'old' || (serves === 'new' && !model.disks.unusable.has(node)))
  );
}

function refuse(code: ErrorCode, message: string): never {
  throw new RollgateError(code, message, 'Look again.');
}

export function modelGrowthFacet(model: Model): GrowthFacet {
  const { disks } = model;
  const primary = (node: string) => model.primaryAround(node) ?? refuse('SYSTEM_UNREACHABLE', 'nobody leads');
  return {
    inspect: () =>
      Promise.resolve({
        obstacles: disks.obstacles,
        cures: ['ALONE'],
        notes: [],
        joinsAs: 'replica',
        before: {},
        effects: { fill: ['copies the primary'], admit: ['lets it confirm commits'] },
      }),
    async retire(_cluster, { node }, { suffix }) {
      if (disks.empty.has(node)) return {};
      await model.effect(`retire ${node}`, () => {
        if (primary(node).id === node) refuse('PRIMARY_MOVED', `${node} is the primary`);
        withoutData(model, [node]);
      });
      return { kept: `/data/${node}.${suffix}` };
    },
    async fill(_cluster, { node }) {
      if (!disks.empty.has(node)) return;
      await model.effect(`fill ${node}`, () => {
        const { id: upstream, log, group } = primary(node);
        Object.assign(model.node(node), {
          role: 'replica',
          upstream,
          log,
          inSync: true,
          epoch: model.epochIn(group),
        });
        disks.empty.delete(node);
        disks.joining.add(node);
      });
    },
    async start(_cluster, { node }) {
      const n = model.node(node);
      if (n.running) return;
      if (!canStart(model, node)) refuse('HOST_START_FAILED', `${node} has no data`);
      await model.effect(`start ${node} ${n.installed}`, () =>
        Object.assign(n, { running: true, version: n.installed }),
      );
    },
    async admit(_cluster, { node }) {
      if (disks.joining.has(node)) await model.effect(`admit ${node}`, () => disks.joining.delete(node));
    },
  };
}

const at = (offset: number): Position => ({ offset, text: `entry ${offset}` });

/** Returns a storage facet that rejects steps taken out of order. */
export function modelStorageFacet(model: Model): StorageFacet {
  const { disks } = model;
  const advance = async (
    what: string,
    node: string,
    from: Storage['other'],
    to: Storage['other'],
  ): Promise<void> => {
    const storage = storageAt(model, node);
    if (storage.other === to) return;
    await model.effect(`${what} ${node}`, () => {
      if (storage.other !== from)
        refuse('SYSTEM_REFUSED', `no ${what} of what is ${storage.other ?? 'not there'}`);
      storage.other = to;
    });
  };
  return {
    inspect: () =>
      Promise.resolve({ obstacles: disks.obstacles, cures: [], notes: [], stopsNode: disks.stopsNode }),
    listKept: () => Promise.resolve(disks.kept),
    look(_cluster, { node }) {
      const { serves, other } = storageAt(model, node);
      const isOldPartial = serves === 'new' && other === 'half-removed';
      return Promise.resolve({ serves, name: serves, hasOther: other !== undefined, isOldPartial });
    },
    wire: (_cluster, node) => Promise.resolve(disks.wire(node, storageAt(model, node).serves)),
    export: (_cluster, { node }) => advance('export', node, undefined, 'exported').then(() => at(7)),
    make: (_cluster, { node }) => advance('make', node, 'exported', 'made'),
    async compare(_cluster, { node }, exported) {
      await model.effect(`compare ${node}`, () => undefined);
      return {
        verdict: 'pass',
        observed: '5 keys',
        position: exported ?? at(9),
        ...disks.compared(node, exported ? 1 : 2),
      };
    },
    feed: (_cluster, { node }) => advance('feed', node, 'made', 'fed'),
    async cutOver(_cluster, { node }, use: WhichStorage) {
      const storage = storageAt(model, node);
      if (storage.serves === use) return;
      await model.effect(`use ${node} ${use}`, () => {
        if (disks.stopsNode && model.node(node).running) refuse('SYSTEM_REFUSED', `${node} runs`);
        if (storage.other === undefined || (use === 'new' && storage.other !== 'fed'))
          refuse('SYSTEM_REFUSED', `the ${use} storage is not fed`);
        Object.assign(storage, { serves: use, other: 'made' });
      });
    },
    async drop(_cluster, { node }, which) {
      const storage = storageAt(model, node);
      if (storage.serves === which) refuse('SYSTEM_REFUSED', `${node} serves from it`);
      if (storage.other === undefined) return;
      await model.effect(`drop ${node} ${which}`, () => {
        storage.other = 'half-removed';
        if (disks.sticking.has(node)) refuse('SYSTEM_REFUSED', `a file of ${node} cannot be removed`);
        delete storage.other;
      });
    },
  };
}
