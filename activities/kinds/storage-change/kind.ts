import { fields, flag, label, number, word, words } from '../../inventory/rules/rule.js';
import { observeFacts } from '../../plan-facts.js';
import { inspectStorageChange, createStorageActivities } from './activities.js';
import { planStorageChange } from '../../../core/kinds/storage-change/plan.js';
import { storageStage } from '../../../core/kinds/storage-change/stage.js';
import { storage } from './rules.js';
import type { Position } from '../../../core/view.js';
import { granted } from '../../inventory/policy/requirements.js';
import type { KindActivities } from '../kind.js';
import type { StorageRunSpec } from '../../../core/kinds/storage-change/types.js';

export const storageActivities = {
  async plan(deps, { cluster, storageChange }, ctx) {
    const facts = await observeFacts(deps, cluster, ctx);
    const seen = await inspectStorageChange(deps, { cluster, storageChange }, ctx);
    return planStorageChange({ ...seen, storageChange, facts });
  },
  async inspectStage({ deps, ctx, members, facts }, { storageChange }) {
    const seen = await inspectStorageChange(deps, { cluster: await members(), storageChange }, ctx);
    return storageStage({ ...seen, storageChange, facts: await facts() });
  },
  activities: createStorageActivities,
  document: { to: storage, nodes: words, feedFor: number, acceptance: flag },
  inputs: { at: fields<Position>({ offset: number, text: label }), use: word, which: word },
  permissions: { StorageChange: ['drain', 'stop'] },
  policy: {
    exportStorage: granted,
    makeStorage: granted,
    compareStorage: granted,
    feedStorage: granted,
    cutOverStorage: ({ use }) => (use === 'old' ? 'exempt' : { open: 'since-approval' }),
    dropStorage: ({ which }) => (which === 'new' ? granted : { approval: 'finalize' }),
  },
} satisfies KindActivities<StorageRunSpec>;
