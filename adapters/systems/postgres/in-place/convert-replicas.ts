import { changeHost, runChecked } from '../clone/host-context.js';
import { allFinished, type NodeState, recordOnce, runUpgradeJob, scriptNamed } from './state.js';

/*
 * Upgrades replicas as `rsync --hard-links --size-only` does in https://www.postgresql.org/docs/18/pgupgrade.html,
 * but through the worker, so that the hosts need no access to each other. See scripts/pack.sh.
 */

const unpackScript = scriptNamed('unpack');
const selectScript = scriptNamed('select-differing');
const undecided = `${scriptNamed('build')}\nrequire_decision none`;
const packFilesScript = `${undecided}\npack "$1" -C "$build_dir" -T "$work_dir/$1.list"`;
const unpackFilesScript = `${undecided}\nhas converted || { unpack "$1"; sync_build; }`;

/** In Base64, a chunk fits into the 1 MiB of output that every host kind returns. */
const chunkBytes = 750_000;
const chunkLength = (chunkBytes / 3) * 4;
const readChunkScript = `dd if="$1" bs=${chunkBytes} skip="$2" count=1 iflag=fullblock status=none | base64 -w 0`;
const writeChunkScript = `base64 -d | dd of="$1" obs=${chunkBytes} seek="$2" conv=notrunc status=none`;

/** Copies an archive between working directories. A repeated or late write stores the same bytes again. */
async function relay(source: NodeState, targets: readonly NodeState[], name: string): Promise<void> {
  const run = (node: NodeState, script: string, index: number, input = '') =>
    runChecked(node.hostCtx, 'transfer the converted files', {
      script,
      args: [`${node['work-dir']}/${name}`, String(index)],
      input,
    });
  let chunk = await run(source, readChunkScript, 0);
  for (let index = 0; chunk !== ''; index++) {
    source.hostCtx.ctx.heartbeat();
    const next = chunk.length < chunkLength ? Promise.resolve('') : run(source, readChunkScript, index + 1);
    const writes = targets.map((target) => run(target, writeChunkScript, index, chunk));
    [chunk = ''] = await allFinished([next, ...writes]);
  }
}

/** Builds the new data of fenced replicas. The primary must be converted, and not yet started. */
export async function convertReplicas(
  primary: NodeState,
  replicas: readonly NodeState[],
  systemId: string,
): Promise<void> {
  const pending = replicas.filter((node) => node.converted === undefined);
  if (pending.length === 0) return;
  await relay(primary, pending, 'catalog.tar');
  const archiveOf = ({ id }: NodeState) => `files-${id}.tar`;
  const incomplete = await allFinished(
    pending.map(async (node) => {
      const differing = await runUpgradeJob(node, 'convert the data', unpackScript);
      const select = { script: selectScript, args: [archiveOf(node)], input: `${differing}\n` };
      const isComplete =
        differing === '' || (await changeHost(primary.hostCtx, 'compare file sizes', select)) === '';
      return isComplete ? [] : [node];
    }),
  );
  // The primary runs one job at a time.
  for (const node of incomplete.flat()) {
    await runUpgradeJob(
      primary,
      `pack the files that differ on ${node.id}`,
      packFilesScript,
      archiveOf(node),
    );
    await relay(primary, [node], archiveOf(node));
    await runUpgradeJob(node, 'replace the files that differ', unpackFilesScript, archiveOf(node));
  }
  await allFinished(pending.map((node) => recordOnce(node, 'converted', systemId, 'none')));
}
