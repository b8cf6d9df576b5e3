import { type DataSystem, type GateVerdict, RollgateError, type VersionRules } from '../../core/index.js';
import { compareVersions } from '../../core/plan/version-path.js';
import { transferring } from './model-roles.js';
import type { Model, ModelNode } from './model.js';

/** The nodes of the model agree on a feature level: the series of their versions. */
export interface ModelLevels {
  active: string;
  downgrade: string | undefined;
  /** Nodes whose own feature level stays where it is. */
  readonly stuck: Set<string>;
  /** The group does not raise its feature level by itself, although it could. */
  held: boolean;
  /** What nobody learns: `active`, `downgrade`, or the own feature level of a node by its id. */
  readonly dark: Set<string>;
  /** What the comparison of the copies says. */
  copies: Pick<GateVerdict, 'verdict' | 'observed'>;
  /** Why a backup could not be verified. */
  brokenBackup: string | undefined;
  readonly backups: Set<string>;
  /** What the system says when the primary is to be moved; nothing is moved then. */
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
 * What such a system does by itself: it ends a downgrade that every node has followed, raises its feature level as soon as
 * all nodes are of a later series, and takes each running node along.
 */
export function settleLevels(levels: ModelLevels, nodes: readonly ModelNode[]): void {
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

/** A program that knows no later feature level than its own series does not start on data of a later one. */
export const diesOnItsData = (node: ModelNode): boolean =>
  node.level !== undefined &&
  (node.levelSince === undefined
    ? compareVersions(node.level, seriesOf(node.installed)) > 0
    : !understoodBy(node.installed).includes(node.level));

/** Switchover by one committed operation, the feature level and its downgrade, backups. */
export function levelFacets(
  model: Model,
  levels: ModelLevels,
): Required<Pick<DataSystem, 'switchover' | 'versionSwitch' | 'backup'>> {
  return {
    switchover: transferring(model),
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

/** The feature level is what a command has made it. */
export interface CommandedLevel {
  active: string;
  /** Of several groups: the level of each that a command has changed. */
  readonly ofGroup: Map<string, string>;
  /** Where in the log it became that. */
  since: number;
  /** Whether there is a command for the way down. */
  readonly lowers: boolean;
  /** Nodes that do not follow the entry. */
  readonly stuck: Set<string>;
  /** Nodes that have another entry there. */
  readonly astray: Set<string>;
  /** Nodes that do not say what they understand. */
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

/** Expand and contract: a release that knows the old behaviour, one that knows both, one that knows the new one alone. */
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

/** Each running node applies the entry. */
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
      const deaf = model.nodes.find((n) => n.running && !understoodBy(n.version).includes(to));
      if (deaf) throw new RollgateError('SYSTEM_REFUSED', `${deaf.id} does not know ${to}`, 'Upgrade it.');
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
