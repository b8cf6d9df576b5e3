import type { WantedStorage } from '../../../core/kinds/storage-change/spec.js';
import { directoryEntry } from '../../inventory/definitions.js';
import { fields, flag, text, word } from '../../inventory/rules/rule.js';
import type { ChangingNode } from '../../../core/ports/storage.js';

export const storage = fields<WantedStorage>({
  async directory(value, path, scope) {
    await text(value, path, scope);
    await scope.admitEntry(directoryEntry(scope.clusters[0]?.name ?? '', value as string), path);
  },
  checksums: flag,
  engine: word,
});

export const changingNode = fields<ChangingNode>({ node: word, to: storage });
