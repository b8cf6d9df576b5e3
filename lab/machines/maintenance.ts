import type { z } from 'zod';
import type { ClusterSpec } from '../../core/index.js';
import { taskFields } from '../../core/spec-tasks.js';
import { InstalledHostSettings } from '../../adapters/hosts/installed/settings.js';
import { taskSudoers } from '../../adapters/hosts/installed/tasks/commands.js';
import { onMachine } from './machine.js';
import { machineOf } from './postgres-cluster.js';

/* Prepares the test machines for maintenance tasks. */

/** Adds tasks to a cluster, and installs their sudo rules. */
export async function withTasks(
  base: ClusterSpec,
  tasks: z.input<typeof taskFields.tasks>,
): Promise<ClusterSpec> {
  const cluster = { ...base, tasks: taskFields.tasks.parse(tasks) };
  for (const { id, host } of cluster.nodes) {
    const rules = taskSudoers('rollgate', InstalledHostSettings.parse(host).package, cluster);
    await onMachine(
      machineOf(id),
      `cat >/etc/sudoers.d/tasks <<'X'\n${rules}X\nchmod 440 /etc/sudoers.d/tasks; visudo -cq`,
    );
  }
  return cluster;
}

/** Gives a machine a repository with a rebuilt Patroni package, which depends on an empty kernel package. */
export const publishUpdates = (machine: number): Promise<string> =>
  onMachine(
    machine,
    `mkdir -p /srv/updates/kernel/DEBIAN; cd /srv/updates
    printf '%s\\n' 'Package: linux-image-lab' 'Version: 6.1-2' 'Architecture: all' 'Maintainer: lab' 'Description: test' >kernel/DEBIAN/control
    dpkg-deb -R /srv/repo/patroni_*.deb patroni
    sed -i '/^Version:/ s/+1$/+2/; s/^Depends: /&linux-image-lab, /' patroni/DEBIAN/control
    for name in kernel patroni; do
      dpkg-deb -Znone -b $name $name.deb >/dev/null; rm -r $name; dpkg-deb -f $name.deb
      printf 'Filename: ./%s\\nSize: %s\\nSHA256: %s\\n\\n' $name.deb $(stat -c %s $name.deb) $(sha256sum <$name.deb | cut -c 1-64)
    done >Packages
    echo 'deb [trusted=yes] file:/srv/updates ./' >>/etc/apt/sources.list`,
  );

/** Makes the machine's next reboot end in a power-off. */
export const breakNextReboot = (machine: number): Promise<string> =>
  onMachine(
    machine,
    `mkdir -p /run/systemd/system/systemd-reboot.service.d; cd "$_"
    printf '[Unit]\\nSuccessAction=poweroff-force\\n' >off.conf; systemctl daemon-reload`,
  );

export const bootIdOf = (machine: number): Promise<string> =>
  onMachine(machine, 'cat /proc/sys/kernel/random/boot_id');
