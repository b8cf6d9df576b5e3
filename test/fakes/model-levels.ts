import { type DataSystem, type GateVerdict, RollgateError, type VersionRules } from '../../core/index.js';
import { compareVersions } from '../../core/plan/version-path.js';
import { modelTransferFacet } from './model-roles.js';
import type { Model, ModelNode } from './model.js';

/*
 * Simulates feature levels (the cluster-wide version of the data format and protocol) for a `Model`. The
 * level either rises automatically after the last node is upgraded, as in etcd, or is set by a command.
 */

/** An automatic feature level, which follows the release series of the nodes. */
export interface ModelLevels {
  active: string;
  downgrade: string | undefined;
  /** The nodes whose local feature level does not change. */
  readonly stuck: Set<string>;
  /** Prevents the group from raising its feature level automatically. */
  held: boolean;
  /** The values that are reported as unknown: `active`, `downgrade`, or a node ID for that node's level. */
  readonly dark: Set<string>;
  /** The result of comparing the nodes' data. */
  copies: Pick<GateVerdict, 'verdict' | 'observed'>;
  /** If set, backup verification fails with this message. */
  brokenBackup: string | undefined;
  readonly backups: Set<string>;
  /** If set, a leadership transfer fails with this error and changes nothing. */
  transferFailure: RollgateError | undefined;
}

export const newLevels = (version: string): ModelLevels => ({
  active: seriesOf(version),
  downgrade: undefined,
  stuck: new Set(),
  held: false,
  dark: new Set(),
  copies: { verdict: 'pass', observed: 'all copies are equal at revision 7' },
  brokenBackup: undefined,
  backups: new Set(),
  transferFailure: undefined,
});

export const seriesOf = (version: string): string => version.split('.').slice(0, 2).join('.');

/**
 * Applies the system's automatic transitions. A downgrade ends when all nodes run the older series, the level
 * rises when all nodes run a newer series, and running nodes adopt the active level.
 */
export function reconcileLevels(levels: ModelLevels, nodes: readonly ModelNode[]): void {
  const seen = nodes.map((n) => (n.running && !n.silent ? seriesOf(n.version) : undefined));
  const known = seen.filter((s) => s !== undefined).sort(compareVersions);
  const lowest = known.length === nodes.length ? known[0] : undefined;
  if (levels.downgrade !== undefined) {
    levels.active = levels.downgrade;
    if (seen.every((s) => s === levels.downgrade)) levels.downgrade = undefined;
  } else if (lowest !== undefined && !levels.held && compareVersions(lowest, levels.active) > 0) {
    levels.active = lowest;
  }
  for (const n of nodes) if (n.running && !levels.stuck.has(n.id)) n.level = levels.active;
}

/** Returns whether the installed version fails to start because it does not support its data's level. */
export const hasUnsupportedLevel = (node: ModelNode): boolean =>
  node.level !== undefined &&
  (node.levelSince === undefined
    ? compareVersions(node.level, seriesOf(node.installed)) > 0
    : !understoodBy(node.installed).includes(node.level));

/** Returns the facets for leadership transfer, feature level downgrade and backup. */
export function levelFacets(
  model: Model,
  levels: ModelLevels,
): Required<Pick<DataSystem, 'switchover' | 'versionSwitch' | 'backup'>> {
  return {
    switchover: modelTransferFacet(model),
    versionSwitch: {
      kind: 'by-last-node',
      lower: async (_cluster, to) => {
        if (levels.downgrade === to || levels.active === to) return;
        if (compareVersions(to, levels.active) > 0) {
          throw new RollgateError('SYSTEM_REFUSED', `${to} is above ${levels.active}`, 'Name a lower level.');
        }
        await model.effect(`lower ${to}`, () => (levels.downgrade = to));
      },
      cancel: async () => {
        if (levels.downgrade === undefined) return;
        await model.effect('cancel downgrade', () => (levels.downgrade = undefined));
      },
    },
    backup: {
      save: async (_cluster, path) => {
        if (levels.brokenBackup !== undefined) {
          throw new RollgateError('BACKUP_UNVERIFIED', levels.brokenBackup, 'Save it again.');
        }
        if (!levels.backups.has(path)) {
          await model.effect(`backup ${path.split('/').at(-1) ?? ''}`, () => levels.backups.add(path));
        }
        return { path, sha256: 'c'.repeat(64), bytes: 1024, content: 'revision 7' };
      },
      compare: () => Promise.resolve({ ...levels.copies, required: 'all copies are equal' }),
    },
  };
}

/** A feature level that changes only by command. */
export interface CommandedLevel {
  active: string;
  /** In a cluster with several groups, the level of each group that a command has changed. */
  readonly ofGroup: Map<string, string>;
  /** The log offset of the entry that set the level. */
  since: number;
  /** Whether the system has a command that lowers the level. */
  readonly lowers: boolean;
  /** The nodes that do not apply the level change. */
  readonly stuck: Set<string>;
  /** The nodes that report the level change at a different offset. */
  readonly astray: Set<string>;
  /** The nodes that do not report which levels they support. */
  readonly mute: Set<string>;
}

export const newCommanded = ({ lowers }: { lowers: boolean }): CommandedLevel => ({
  active: '1',
  ofGroup: new Map(),
  since: 7,
  lowers,
  stuck: new Set(),
  astray: new Set(),
  mute: new Set(),
});

export const levelIn = ({ active, ofGroup }: CommandedLevel, group: string): string =>
  ofGroup.get(group) ?? active;

/** Expand and contract: 1.0 supports the old level, 1.1 supports both, and 1.2 supports only the new one. */
export const byCommand: VersionRules = {
  seriesDepth: 2,
  reversible: 'always',
  step: 'adjacent-series',
  beyond: { code: 'TOO_FAR', reason: 'two series', remedy: 'one at a time', source: 'the model' },
  rows: [],
  understands: { '1.0': ['1'], '1.1': ['1', '2'], '1.2': ['2'] },
};

export const understoodBy = (version: string): readonly string[] =>
  byCommand.understands?.[seriesOf(version)] ?? [];

/** Applies the current level to each running node that is not stuck. */
export function followLevel(command: CommandedLevel, nodes: readonly ModelNode[]): void {
  const { since, stuck, astray } = command;
  for (const n of nodes.filter((node) => node.running && !stuck.has(node.id))) {
    n.level = levelIn(command, n.group);
    n.levelSince = astray.has(n.id) ? since + 1 : since;
  }
}

export function commandFacet(model: Model, command: CommandedLevel): Pick<DataSystem, 'versionSwitch'> {
  const change = async (how: 'raise' | 'lower', to: string): Promise<void> => {
    if (model.groups.length > 1) {
      for (const group of model.groups.filter((g) => levelIn(command, g) !== to))
        await model.effect(`${how} ${to} ${group}`, () => command.ofGroup.set(group, to));
      return;
    }
    if (command.active === to) return;
    await model.effect(`${how} ${to}`, () => {
      const incompatible = model.nodes.find((n) => n.running && !understoodBy(n.version).includes(to));
      if (incompatible)
        throw new RollgateError('SYSTEM_REFUSED', `${incompatible.id} does not know ${to}`, 'Upgrade it.');
      command.active = to;
      command.since += 10;
    });
  };
  return {
    versionSwitch: {
      kind: 'by-command',
      raise: (_cluster, to) => change('raise', to),
      ...(command.lowers ? { lower: (_cluster: unknown, to: string) => change('lower', to) } : {}),
    },
  };
}
