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
    `node ${node}: the cluster file names no directory for version ${version}, and the host of this node installs directories`,
    `declare path and sha256 of ${version} under artifacts, then plan again`,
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
        `node ${node}: version ${version} should be at ${artifact.path}, where there is no directory`,
        `put the artifact of ${version} there, or correct its path in the cluster document`,
      );
    case 'differs':
      throw new RollgateError(
        'ARTIFACT_MISMATCH',
        `node ${node}: what is at ${artifact.path} for version ${version} has SHA-256 ${state.actual}, needed is ${state.expected}`,
        `find out who changed it; put the right artifact there, or declare what "rollgate digest ${artifact.path}" prints if it is right`,
      );
    case 'unknown':
      throw new RollgateError(
        'HOST_UNKNOWN',
        `node ${node}: the artifact of version ${version} at ${artifact.path} could not be verified: ${state.reason}`,
        'make the directory readable for rollgate; nothing was installed',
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
    throw new Error(`${layout.current} leads to ${version}, not to a version in ${layout.versions}`);
  }
  const artifact = await linkTarget(version);
  if (artifact === undefined) throw new Error(`${layout.current} leads to ${version}, which does not exist`);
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
      throw new Error(`${path} is not a symbolic link made by rollgate`, { cause: error });
    throw error;
  }
}
