import { loadScript } from '../../../../shell/load-script.js';
import { changeHost, readHostText } from '../../clone/host-context.js';
import { configDirs, readRecord, type UpgradeNode } from './locate.js';

/* Selects the version that a node's service starts, on request and at boot. */

const switchScript = loadScript(import.meta.url, './switch.sh');
const startModeScript = loadScript(import.meta.url, './start-mode.sh');
const discardScript = loadScript(import.meta.url, './discard.sh');
const clearMarker = `${loadScript(import.meta.url, '../../clone/state.sh')}\nwrite_state "$2/switched" ''`;

/** True from the start of {@link switchToNew} until the end of {@link switchToOld}. */
export const isSwitched = async ({ old, stateDir }: UpgradeNode): Promise<boolean> =>
  (await readHostText(old, `${stateDir}/switched`)).trim() !== '';

/** Makes the upgraded definition start the new version. The old server must be stopped. */
export const switchToNew = (node: UpgradeNode): Promise<void> => switchTo(node, 'new');

/** Reverts a complete or interrupted {@link switchToNew}. The new server must be stopped. */
export async function switchToOld(node: UpgradeNode): Promise<void> {
  if (!(await isSwitched(node))) return;
  await switchTo(node, 'old');
  await changeHost(node.old, 'record the switch to the old version', {
    script: clearMarker,
    args: [node.stateDir],
  });
}

async function switchTo(node: UpgradeNode, version: 'old' | 'new'): Promise<void> {
  const { old, paths, change, releases, launches } = node;
  const other = version === 'new' ? 'old' : 'new';
  const { kind } = await node[other].host.lifecycle.status(launches[other], old.ctx);
  await changeHost(old, `switch to the ${version} data directory`, {
    script: switchScript,
    args: [
      version,
      kind,
      node.stateDir,
      paths.oldData,
      paths.retiredData,
      paths.stagedData,
      node.startMode ? paths.oldConfigFile : '',
    ],
  });
  const release = releases?.[version];
  if (release !== undefined)
    await node[version].host.software.install(release, change.artifacts[release], launches[version], old.ctx);
  if (old.host.has('majors')) await old.host.majors.select(change, version, old.ctx);
}

/** Lets only that version start at boot, provided that the node started at boot before the upgrade. */
export async function startAtBoot(node: UpgradeNode, version: 'old' | 'new'): Promise<void> {
  const { old, paths, change, startMode, wasEnabled } = node;
  if (!old.host.has('majors')) return;
  if (startMode !== undefined) {
    const args = [version, startMode, paths.oldConfigFile, paths.newConfigFile];
    await changeHost(old, 'update start.conf', { script: startModeScript, args });
  }
  if (wasEnabled) await old.host.majors.enable(change, version, old.ctx);
  // Until systemd has read start.conf again, `systemctl start postgresql` starts the previous selection.
  await refreshUnits(node);
  if (version === 'new') await old.host.majors.moveSchedules?.(change, old.ctx);
}

/** Reloads the units of a node that starts at boot, and clears the failed state that stopping it can leave. */
export async function refreshUnits({ old, change, startMode, wasEnabled }: UpgradeNode): Promise<void> {
  if (old.host.has('majors') && (startMode === 'auto' || wasEnabled))
    await old.host.majors.reload(change, old.ctx);
}

/** Restores the host after a rollback. The new software remains installed, and the caller removes the new data. */
export async function discardHost(node: UpgradeNode): Promise<void> {
  if (!(await readRecord(node))) return;
  await switchToOld(node);
  await startAtBoot(node, 'old');
  await changeHost(node.old, 'remove the configuration of the new version', {
    script: discardScript,
    args: [node.stateDir, configDirs(node)[1]],
  });
}
