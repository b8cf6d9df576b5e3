import { execFile } from 'node:child_process';
import { access, constants, mkdir, symlink, writeFile } from 'node:fs/promises';
import { chmodSync, mkdirSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { type ArtifactSpec, type DirectoryArtifact, type NodeSpec, RollgateError } from '../../core/index.js';
import { digestDirectory, digestOf, sha256Hex } from '../artifact-digest.js';
import { scratchNode as localScratchNode } from '../local/scratch.js';
import { requireUnchanged } from '../verify-artifact.js';
import type { Machine } from './machine.js';
import { entriesThere } from './package/directory.js';
import { placeNow, programsThere } from './package/file.js';
import { versionIn } from './package/package.js';
import { must } from './unknown.js';

/*
 * Copies of the data of another machine are worked on below a directory of the worker: nothing is asked of the node. Its
 * machine must not have the worker run a program of its choice, so only those are run whose digest is declared or that the
 * worker's own host has.
 */

export function scratchNode(directory: string, node: NodeSpec, name: string): NodeSpec {
  const own = join(directory, node.id);
  mkdirSync(own, { recursive: true, mode: 0o700 });
  chmodSync(directory, 0o700);
  return localScratchNode({ ...node, host: { kind: 'local', directory: own } }, name);
}

interface Wanted {
  readonly names: readonly string[];
  /** Where they are put. */
  readonly directory: string;
}

export async function fetchPrograms(
  machine: Machine,
  version: string,
  artifact: ArtifactSpec | undefined,
  wanted: Wanted,
): Promise<DirectoryArtifact> {
  await mkdir(wanted.directory, { recursive: true });
  if (artifact?.path === undefined) await ownPrograms(machine.node, version, wanted);
  else await copyPrograms(machine, version, artifact, wanted);
  return { path: wanted.directory, sha256: await digestDirectory(wanted.directory) };
}

/** The digest covers the list, and the list the content of each file. */
async function copyPrograms(
  machine: Machine,
  version: string,
  artifact: DirectoryArtifact,
  { names, directory }: Wanted,
): Promise<void> {
  const { path, sha256: expected } = artifact;
  const place = await placeNow(machine, path);
  const entries =
    machine.package.kind === 'file' && place === dirname(machine.package.path)
      ? await programsThere(machine, machine.package.path)
      : ((await entriesThere(machine, place)) ?? []);
  const differs = (actual: string) =>
    requireUnchanged(machine.node, version, artifact, {
      kind: 'differs',
      expected: expected ?? 'a digest declared in the cluster file',
      actual,
    });
  const actual = digestOf(entries);
  if (actual !== expected) differs(actual);
  for (const name of names) {
    const listed = entries.find((e) => e.path === name && e.kind === 'executable');
    if (!listed) throw absent(machine.node, version, `${path} contains no ${name} binary`);
    const answer = await machine.asLogin('exec cat "$1"', [join(place, name)], fetchMs);
    const { stdout } = must(machine, `read the ${name} ${version} binary`, answer);
    const found = sha256Hex(stdout);
    if (found !== listed.content) differs(found);
    await writeFile(join(directory, name), stdout, { mode: 0o755 });
    machine.ctx.heartbeat({ fetched: name });
  }
}

/**
 * Packages have no digest that was declared. One host has a directory for each version on its PATH, because a run needs the
 * programs of both.
 */
async function ownPrograms(node: string, version: string, { names, directory }: Wanted): Promise<void> {
  const [first = ''] = names;
  const seen: string[] = [];
  for (const place of (process.env['PATH'] ?? '').split(delimiter)) {
    const programs = names.map((name) => join(place, name));
    const found = await versionOf(join(place, first));
    if (found === undefined) continue;
    if (found === version && (await Promise.all(programs.map(isProgram))).every(Boolean)) {
      await Promise.all(names.map((name) => symlink(join(place, name), join(directory, name))));
      return;
    }
    seen.push(`${place} has ${first} ${found}`);
  }
  throw absent(
    node,
    version,
    `no directory on the worker's PATH contains ${names.join(' and ')} ${version} (${seen.join(', ') || 'no other version was found either'})`,
  );
}

const isProgram = (path: string): Promise<boolean> =>
  access(path, constants.X_OK).then(
    () => true,
    () => false,
  );

/** `undefined`: there is no such program, or it does not say. */
async function versionOf(program: string): Promise<string | undefined> {
  if (!(await isProgram(program))) return undefined;
  return promisify(execFile)(program, ['--version'], { timeout: 10_000 }).then(
    ({ stdout }) => versionIn(stdout),
    () => undefined,
  );
}

const absent = (node: string, version: string, seen: string): RollgateError =>
  new RollgateError(
    'ARTIFACT_ABSENT',
    `node ${node}: verifying the backup requires the ${version} binaries, but ${seen}`,
    `Add a directory containing the ${version} binaries to the PATH of every worker. The PATH can include directories for several versions.`,
  );

const fetchMs = 300_000;
