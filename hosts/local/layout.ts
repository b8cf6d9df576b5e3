import { basename, dirname, join, resolve } from 'node:path';
import { type EffectContext, type NodeSpec, RollgateError } from '../../core/index.js';
import { parseHostSettings } from '../parse-settings.js';
import { recordPaths, type RecordPaths } from '../records/paths.js';
import { LocalHostSettings } from './settings.js';

/** Where everything of one node is. */
export interface Layout extends RecordPaths {
  readonly node: string;
  readonly runAs: string | undefined;
  readonly directory: string;
  readonly dataDir: string;

  /** Beside the data directory: a copy that has not taken its place yet. */
  readonly partial: string;
  /** Beside the data directory: what a complete copy has taken the place of. */
  readonly replaced: string;
  /** Beside the data directory: the original of a complete copy on another disk. */
  readonly adopted: string;
  /** -> `versions/<version>`: the one record of what is installed. */
  readonly current: string;
  /** `<version>` -> the directory of its artifact. */
  readonly versions: string;
  readonly log: string;
  /** Our own record: pid, journal, tools that run, scratch directories. */
  readonly record: string;
  readonly pid: string;
  readonly journal: string;
  readonly tools: string;
  /** Of a scratch node: the directory of the node for whose data it is. */
  readonly scratchOf: string | undefined;
}

/** A local node, bound to the operation that works on it. */
export interface LocalNode extends Layout {
  readonly ctx: EffectContext;
  readonly now: () => Date;
}

/** The name of the directory below a node's own that holds our record of it. */
export const recordName = 'rollgate';
/** The name of a scratch directory in that record. */
export const scratchName = /^scratch-[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$/;

/** @throws SPEC_INVALID when the node's host settings are not those of a local host */
export function layoutOf(node: NodeSpec): Layout {
  const settings = parseHostSettings(LocalHostSettings, node);
  // Without the slash that may end a path, so that names beside it can be made of it.
  const directory = resolve(settings.directory);
  const dataDir = resolve(settings.dataDir ?? join(directory, 'data'));
  const record = join(directory, recordName);
  return {
    node: node.id,
    runAs: settings.runAs,
    directory,
    dataDir,
    ...recordPaths(dataDir),
    partial: `${dataDir}.rollgate-partial`,
    replaced: `${dataDir}.rollgate-replaced`,
    adopted: `${dataDir}.rollgate-adopted`,
    current: join(directory, 'current'),
    versions: join(directory, 'versions'),
    log: join(directory, 'log', 'node.log'),
    record,
    pid: join(record, 'pid.json'),
    journal: join(record, 'journal.ndjson'),
    tools: join(record, 'tools'),
    scratchOf: scratchOf(directory, dataDir),
  };
}

function scratchOf(directory: string, dataDir: string): string | undefined {
  const place = dirname(directory);
  const isScratch =
    scratchName.test(basename(directory)) &&
    basename(place) === recordName &&
    dataDir === join(directory, 'data');
  return isScratch ? dirname(place) : undefined;
}

/** The error for a host that could not be understood, or is not in the state that a change needs. */
export function unknownState(layout: Layout, reason: string, cause?: unknown): RollgateError {
  return new RollgateError(
    'HOST_UNKNOWN',
    `node ${layout.node}: ${reason}`,
    `Check that ${layout.directory} exists on the node's host and that the worker's user can read and write it.`,
    { cause },
  );
}
