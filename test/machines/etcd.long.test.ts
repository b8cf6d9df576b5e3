import { describe, expect, it } from 'vitest';
import { outcomeOf } from '../../core/index.js';
import { onMachine } from '../../lab/machines/machine.js';
import { runLog, upgradeEtcd } from './upgrade.js';

const directories = {
  by: 'directories',
  // The command shows the active version and that only rollgate's record is left next to the data.
  look: 'readlink /opt/etcd; ls -A /var/lib/etcd; ls /opt',
  expected: (version: string) => [
    `/opt/etcd-v${version}-linux`,
    '.rollgate',
    'member',
    'etcd',
    'etcd-v3.5.35-linux',
    'etcd-v3.6.16-linux',
  ],
} as const;
const packages = {
  by: 'packages',
  look: "dpkg-query -W -f '${Version}\\n' etcd-server; ls -A /var/lib/etcd /usr/sbin/policy-rc.d 2>&1 | tail -n +2",
  expected: (version: string) => [`${version}-1`, '/var/lib/etcd:', '.rollgate', 'default'],
} as const;

describe('etcd over SSH under systemd with automatic restarts', () => {
  it.each([
    { from: '3.5.35', to: '3.6.16', ...directories },
    { from: '3.6.16', to: '3.5.35', ...directories },
    { from: '3.5.35', to: '3.6.16', ...packages },
  ] as const)(
    'R-ROLL-1: changes $from to $to using $by and preserves the service configuration',
    async ({ look, expected, ...move }) => {
      const result = await upgradeEtcd(move, {
        after: async (_context, { state }) => {
          expect(outcomeOf(state), runLog(state)).toBe('completed');
          for (const machine of [1, 2, 3]) {
            const seen = await onMachine(
              machine,
              `systemctl is-active etcd; systemctl is-enabled etcd; ${look}`,
            );
            expect(seen.split('\n')).toEqual(['active', 'enabled', ...expected(move.to)]);
          }
        },
      });
      expect(result.state.writes).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable' } });
    },
  );
});
