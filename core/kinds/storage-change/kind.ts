import { workflowTypes } from '../../run/control.js';
import { waitsFor } from '../../run/status.js';
import { line } from '../../run/view-block.js';
import type { WantedStorage } from '../../spec.js';
import { columnsOfAll, type RunKind } from '../kind.js';
import { restartTable } from '../restart-table.js';
import type { OtherStorage, StorageRunState } from './run.js';

/** `storage in /srv/fast with checksums` */
export const storageWords = ({ engine, directory, checksums }: WantedStorage): string =>
  [
    engine === undefined ? 'storage' : `storage ${engine}`,
    ...(directory === undefined ? [] : [`in ${directory}`]),
    ...(checksums === undefined ? [] : [checksums ? 'with checksums' : 'without checksums']),
  ].join(' ');

/** The last comparison of each node. */
export const comparisonsIn = (
  gates: readonly { name: string; node?: string; observed: string }[],
): string[] =>
  gates.flatMap(({ name, node = '', observed }) => (name === 'storage-equal' ? [`${node} ${observed}`] : []));

export const storageChange: RunKind<StorageRunState> = {
  title: 'change of storage',
  workflow: workflowTypes.storageChange,
  document: 'storageChange',
  target: ({ storageChange: { to } }) => storageWords(to),
  targetWords: (target) => `to ${target}`,
  start: ({ storageChange: { name, to } }) => ({
    target: storageWords(to),
    aim: `to ${storageWords(to)}`,
    memo: { storageChange: name, to },
  }),
  plan: {
    heading: ['Change of', ' to'],
    done: 'every node has that storage',
    columns: [
      ...columnsOfAll,
      ['role', (n) => n.role],
      ['version', (n) => n.from],
      ['storage now', (n) => n.storage ?? ''],
    ],
    isOf: (nodes) => nodes.some((n) => n.storage !== undefined),
  },
  aim: ({ direction, spec }) =>
    direction === 'forward' ? `to ${storageWords(spec.storageChange.to)}` : 'back to the old storage',
  undo({ acceptedAt, borrowed }) {
    if (acceptedAt !== undefined) return 'none: the old storage is being removed';
    const having = (value: OtherStorage): string =>
      borrowed.flatMap((b) => (b.kind === 'storage' && b.value === value ? (b.node ?? []) : [])).join(', ');
    const [whole, partial] = [having('kept'), having('half removed')];
    if (whole === '' && partial === '')
      return 'every node serves from its old storage: what was made of a new one is removed';
    return [
      ...(partial === '' ? [] : [`none for ${partial}: the old storage is half removed`]),
      ...(whole === ''
        ? []
        : [`${whole} back to the old storage, one at a time; point of no return: accept`]),
    ].join('; ');
  },
  nodes: ({ nodes }) => restartTable(nodes, 'storage', (n) => n.storage),
  details: ({ gates }) => comparisonsIn(gates).map((text) => line(`compared ${text}`)),
  approval: (state) =>
    waitsFor(state)?.step === 'accept'
      ? 'approve removes the old storage for good; rollback goes back to it, with every write; reject fails the step'
      : undefined,
};
