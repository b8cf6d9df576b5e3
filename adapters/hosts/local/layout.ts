import { basename, dirname, join, resolve } from 'node:path';
import { type EffectContext, type NodeSpec, RollgateError } from '../../../core/index.js';
import { parseHostSettings } from '../parse-settings.js';
import { recordPaths, type RecordPaths } from '../records/paths.js';
import { LocalHostSettings } from './settings.js';

/**
 * The paths of all files and directories that belong to a local node. By default, `directory` contains:
 *
 *   current -> versions/VERSION -> the installation directory
 *   data/                      `dataDir`
 *   data.rollgate-*            `partial`, `replaced`, `adopted` and the state files of `RecordPaths`
 *   log/node.log
 *   rollgate/                  `record`
 *     scratch-NAME/            the `directory` of a temporary node, with this same layout
 */
export interface Layout extends RecordPaths {
  readonly node: string;
  readonly runAs: string | undefined;
  readonly directory: string;
  readonly dataDir: string;

  /** A copy in progress, which becomes the data directory when it is complete. */
  readonly partial: string;
  /** The previous data directory while a copy replaces it. */
  readonly replaced: string;
  /** The original data directory after it was copied to another file system, until it is removed. */
  readonly adopted: string;
  /** The link to `versions/<version>`, which is the only record of the installed version. */
  readonly current: string;
  /** The directory that has a link to the installation directory of each version. */
  readonly versions: string;
  readonly log: string;
  /** rollgate's state directory, which holds the PID record, journal, tool records and scratch nodes. */
  readonly record: string;
  readonly pid: string;
  readonly journal: string;
  readonly tools: string;
  /** For a temporary (scratch) node, the directory of the node that it belongs to. */
  readonly scratchOf: string | undefined;
}

/** A local node, bound to the operation that works on it. */
export interface LocalNode extends Layout {
  readonly ctx: EffectContext;
  readonly now: () => Date;
}

export const stateDirName = 'rollgate';
export const scratchName = /^scratch-[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$/;

/** @throws SPEC_INVALID if the node's settings are not valid for a local host. */
export function layoutOf(node: NodeSpec): Layout {
  const settings = parseHostSettings(LocalHostSettings, node);
  // `resolve` removes a trailing slash, so that appending a suffix names a sibling.
  const directory = resolve(settings.directory);
  const dataDir = resolve(settings.dataDir ?? join(directory, 'data'));
  const record = join(directory, stateDirName);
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
  const parent = dirname(directory);
  const isScratch =
    scratchName.test(basename(directory)) &&
    basename(parent) === stateDirName &&
    dataDir === join(directory, 'data');
  return isScratch ? dirname(parent) : undefined;
}

/** Creates the error for a node whose state cannot be determined or does not permit a change. */
export function unknownState(layout: Layout, reason: string, cause?: unknown): RollgateError {
  return new RollgateError(
    'HOST_UNKNOWN',
    `node ${layout.node}: ${reason}`,
    `Check that ${layout.directory} exists on the node's host and that the worker's user can read and write it.`,
    { cause },
  );
}
