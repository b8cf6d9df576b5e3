import { runKinds } from '../kinds/registry.js';
import type { Operation } from './launch.js';

/*
 * Recognizes the input that rollgate's client sends, in which documents are already parsed and have their defaults.
 * Workflows use such input directly. Any other value goes to the `resolveRequest` activity for validation.
 */

export const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const isListOf = (value: unknown, isItem: (item: unknown) => boolean): boolean =>
  Array.isArray(value) && value.length > 0 && value.every(isItem);

const isNamed = (value: unknown): value is Record<string, unknown> =>
  isRecord(value) && typeof value['name'] === 'string';

const isCluster = (value: unknown): boolean =>
  isNamed(value) &&
  typeof value['system'] === 'string' &&
  isRecord(value['artifacts']) &&
  isListOf(value['nodes'], isRecord);

const hasRunDefaults = (value: unknown): boolean =>
  isRecord(value) &&
  typeof value['poll'] === 'number' &&
  Array.isArray(value['accept']) &&
  ['approvals', 'timeouts', 'probe'].every((key) => isRecord(value[key]));

const isStage = (value: unknown): boolean =>
  (['RollingUpgrade', 'VersionSwitch', 'StorageMigration'] as const).some((kind) =>
    isParsedInput(kind, value),
  );

function isTrain({ spec, fleet, packs }: Record<string, unknown>): boolean {
  const hasSpec = isNamed(spec) && isListOf(spec['waves'], isNamed) && hasRunDefaults(spec['upgrade']);
  return hasSpec && isRecord(fleet) && Array.isArray(fleet['clusters']) && Array.isArray(packs);
}

export function isParsedInput(operation: Operation, input: unknown): boolean {
  if (!isRecord(input)) return false;
  if (operation === 'ReleaseTrain') return isTrain(input);
  if (!isCluster(input['cluster'])) return false;
  if (operation === 'Pipeline') return isNamed(input['pipeline']) && isListOf(input['stages'], isStage);
  if (operation === 'StorageMigration' && !isCluster(input['destination'])) return false;
  if (operation === 'ClusterFormation' && !Array.isArray(input['stages'])) return false;
  return hasRunDefaults(input[runKinds[operation].document]);
}
