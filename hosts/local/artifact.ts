import { readlink } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import {
  type ArtifactReport,
  type ArtifactSpec,
  type DirectoryArtifact,
  messageOf,
  RollgateError,
} from '../../core/index.js';
import { digestDirectory, fingerprintDirectory } from '../artifact-digest.js';
import { ensureDirectory, fileErrorCode, linkDurably } from './durable-file.js';
import type { LastStep } from './last-step.js';
import type { Layout } from './layout.js';

type ArtifactState = ArtifactReport['state'];

type Digest = (path: string, onProgress: () => void) => Promise<string>;

/**
 * A digest that is not computed again while nothing below the path has been changed: a node is down while its artifact is
 * verified for the last time. Nodes that ask at the same time share one look.
 */
export function createKeptDigest(): Digest {
  const kept = new Map<string, { readonly fingerprint: string; readonly digest: string }>();
  const underWay = new Map<string, Promise<string>>();
  const look: Digest = async (path, onProgress) => {
    const fingerprint = await fingerprintDirectory(path);
    const found = kept.get(path);
    if (found?.fingerprint === fingerprint) return found.digest;
    const digest = await digestDirectory(path, onProgress);
    // What was changed while it was read is read again the next time.
    if ((await fingerprintDirectory(path)) === fingerprint) kept.set(path, { fingerprint, digest });
    else kept.delete(path);
    return digest;
  };
  return (path, onProgress) => {
    const shared = underWay.get(path) ?? look(path, onProgress).finally(() => underWay.delete(path));
    underWay.set(path, shared);
    return shared;
  };
}

/** Digest what is at the artifact's path, and say how it compares. */
export async function inspectArtifact(
  artifact: ArtifactSpec | undefined,
  onProgress: () => void,
  digest: Digest,
): Promise<ArtifactState> {
  if (artifact?.path === undefined) return { kind: 'undeclared' };
  try {
    const actual = await digest(artifact.path, onProgress);
    return artifact.sha256 === undefined || actual === artifact.sha256
      ? { kind: 'ok', sha256: actual }
      : { kind: 'differs', expected: artifact.sha256, actual };
  } catch (error) {
    const code = fileErrorCode(error);
    if (code === 'ENOENT' || code === 'ENOTDIR') return { kind: 'absent', path: artifact.path };
    return { kind: 'unknown', reason: messageOf(error) };
  }
}

/** @throws ARTIFACT_ABSENT, ARTIFACT_MISMATCH, HOST_UNKNOWN */
export async function requireArtifact(
  node: string,
  version: string,
  artifact: ArtifactSpec | undefined,
  onProgress: () => void,
  digest: Digest,
): Promise<DirectoryArtifact> {
  const declared = requireDirectory(node, version, artifact);
  requireUnchanged(node, version, declared, await inspectArtifact(declared, onProgress, digest));
  return declared;
}

/** @throws ARTIFACT_ABSENT */
export function requireDirectory(
  node: string,
  version: string,
  artifact: ArtifactSpec | undefined,
): DirectoryArtifact {
  if (artifact?.path !== undefined) return artifact;
  throw new RollgateError(
    'ARTIFACT_ABSENT',
    `node ${node} is installed from a directory, but the cluster file specifies no directory for version ${version}`,
    `Set path and sha256 for ${version} under artifacts in the cluster file, then run the plan again.`,
  );
}

/** @throws ARTIFACT_ABSENT, ARTIFACT_MISMATCH, HOST_UNKNOWN */
export function requireUnchanged(
  node: string,
  version: string,
  artifact: DirectoryArtifact,
  state: ArtifactState,
): void {
  switch (state.kind) {
    case 'ok':
      return;
    case 'absent':
    case 'missing':
    case 'undeclared':
      throw new RollgateError(
        'ARTIFACT_ABSENT',
        `node ${node}: installation directory ${artifact.path} for version ${version} does not exist`,
        `Unpack version ${version} into ${artifact.path}, or correct the path in the cluster file.`,
      );
    case 'differs':
      throw new RollgateError(
        'ARTIFACT_MISMATCH',
        `node ${node}: installation directory ${artifact.path} for version ${version} has SHA-256 ${state.actual}, expected ${state.expected}`,
        `Find out why the files differ, and restore the expected files. If you trust the current files, set sha256 to the output of "rollgate digest ${artifact.path}" instead.`,
      );
    case 'unknown':
      throw new RollgateError(
        'HOST_UNKNOWN',
        `node ${node}: could not verify installation directory ${artifact.path} for version ${version}: ${state.reason}`,
        'Nothing was installed. Give rollgate read access to the installation directory.',
      );
  }
}

interface Installed {
  readonly version: string;
  /** The artifact's directory. */
  readonly artifact: string;
}

/**
 * What is installed, read from the links alone: `current` names the version and leads to its artifact, so there
 * is no second record with which it could disagree after a crash.
 */
export async function readInstalled(layout: Layout): Promise<Installed | undefined> {
  const target = await linkTarget(layout.current);
  if (target === undefined) return undefined;
  const version = resolve(layout.directory, target);
  if (dirname(version) !== layout.versions) {
    throw new Error(`${layout.current} points to ${version}, which is outside ${layout.versions}`);
  }
  const artifact = await linkTarget(version);
  if (artifact === undefined) throw new Error(`${layout.current} points to ${version}, which does not exist`);
  return { version: basename(version), artifact: resolve(layout.versions, artifact) };
}

/** The swap itself is the rename of `current`; the links of former versions stay. */
export async function swapInstalled(layout: Layout, installed: Installed, { move }: LastStep): Promise<void> {
  await ensureDirectory(layout.versions);
  await linkDurably(installed.artifact, join(layout.versions, installed.version), move);
  await linkDurably(join('versions', installed.version), layout.current, move);
}

async function linkTarget(path: string): Promise<string | undefined> {
  try {
    return await readlink(path);
  } catch (error) {
    const code = fileErrorCode(error);
    if (code === 'ENOENT') return undefined;
    if (code === 'EINVAL')
      throw new Error(`${path} is not a symbolic link created by rollgate`, { cause: error });
    throw error;
  }
}
