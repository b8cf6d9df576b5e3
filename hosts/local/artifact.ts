import { readlink } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { type ArtifactSpec, type LaunchSpec, messageOf } from '../../core/index.js';
import { errorCode } from '../../util/errors.js';
import { digestDirectory, fingerprintDirectory } from '../artifact-digest.js';
import { type ArtifactState, compareDigest, requireDirectory, requireUnchanged } from '../verify-artifact.js';
import { ensureDirectory, linkDurably } from './durable-file.js';
import { appendToJournal } from './journal.js';
import { lastStep } from './last-step.js';
import type { Layout, LocalNode } from './layout.js';
import { requireStopped } from './running-process.js';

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
    return compareDigest(artifact, await digest(artifact.path, onProgress));
  } catch (error) {
    const code = errorCode(error);
    if (code === 'ENOENT' || code === 'ENOTDIR') return { kind: 'absent', path: artifact.path };
    return { kind: 'unknown', reason: messageOf(error) };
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

/** Installs a version by replacing the `current` link. The links of previous versions remain. */
export async function installVersion(
  local: LocalNode,
  version: string,
  artifact: ArtifactSpec | undefined,
  launch: LaunchSpec,
  digest: Digest,
): Promise<void> {
  const { node, ctx } = local;
  const declared = requireDirectory(node, version, artifact);
  requireUnchanged(node, version, declared, await inspectArtifact(declared, () => ctx.heartbeat(), digest));
  const previous = await readInstalled(local);
  const path = resolve(declared.path);
  if (previous?.version === version && previous.artifact === path) return;
  await requireStopped(local, launch, `install version ${version}`);
  const { move } = lastStep(local, ctx);
  await ensureDirectory(local.versions);
  await linkDurably(path, join(local.versions, version), move);
  await linkDurably(join('versions', version), local.current, move);
  const detail = { version, former: previous?.version ?? null, sha256: declared.sha256 ?? null };
  await appendToJournal(local, { action: 'install', detail });
}

async function linkTarget(path: string): Promise<string | undefined> {
  try {
    return await readlink(path);
  } catch (error) {
    const code = errorCode(error);
    if (code === 'ENOENT') return undefined;
    if (code === 'EINVAL')
      throw new Error(`${path} is not a symbolic link created by rollgate`, { cause: error });
    throw error;
  }
}
