import type { KindReport } from '../kind.js';
import type { StorageRunState } from '../../../../core/kinds/storage-change/types.js';
import { section, list } from '../../blocks.js';
import { storageComparisons } from '../../../../core/kinds/storage-change/kind.js';

export const storageChangeReport: KindReport<StorageRunState> = {
  present: ({ gates }) => ({ sections: section('Compared', list(storageComparisons(gates))) }),
};
