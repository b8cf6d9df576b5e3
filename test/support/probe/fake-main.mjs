// Runs the probe process against a fake system that appends keys to `$FAKE_STORE/store`. Files in that
// directory inject faults:
// - `outage`: operations are rejected.
// - `hang`: writes do not return.
// - `drop`: writes are acknowledged but not stored.
// - `stale`: reads return an old value.
//
// `outage-<group>` and `drop-<group>` affect only that group. `FAKE_REGISTERS` sets the number of registers
// for linearizability checks. Each belongs to one group and is restored from the store file.
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const dist = process.env.ROLLGATE_DIST ?? new URL('../../../dist', import.meta.url).pathname;
const { runProbe } = await import(join(dist, 'activities/probe/process.js'));
const { stopSignal } = await import(join(dist, 'activities/probe/process.js'));

const directory = process.env.FAKE_STORE;
const exists = (name) => existsSync(join(directory, name));
const waitWhileHung = async () => {
  while (exists('hang')) await new Promise((resolve) => setTimeout(resolve, 10));
};
const registers = process.env.FAKE_REGISTERS === undefined ? undefined : Number(process.env.FAKE_REGISTERS);
const history = Array.from({ length: registers ?? 0 }, () => []);
const set = (writer, seq) => history[writer % registers]?.push({ runId: 'run-1', writer, seq });
if (exists('store')) {
  for (const line of readFileSync(join(directory, 'store'), 'utf8').trimEnd().split('\n')) {
    set(...line.split(' ').map(Number));
  }
}
const probe = {
  registers: () => Promise.resolve(registers),
  byGroup: true,
  connect: ({ nodes }, { group }) => ({
    async write({ writer, seq }) {
      await waitWhileHung();
      if (exists('outage') || exists(`outage-${group}`))
        return { kind: 'refused', reason: 'outage, said canary-secret' };
      if (!exists('drop') && !exists(`drop-${group}`)) {
        appendFileSync(join(directory, 'store'), `${writer} ${seq}\n`);
        set(writer, seq);
      }
      return { kind: 'acknowledged' };
    },
    async read(_, register) {
      if (exists('outage') || exists(`outage-${group}`)) throw new Error('outage');
      if (group !== undefined && nodes[register % nodes.length].group !== group) return undefined;
      return history[register]?.at(exists('stale') ? -20 : -1);
    },
    close: async () => undefined,
  }),
};
process.exit(
  await runProbe({
    config: process.argv[2],
    system: () => ({ probe }),
    secrets: { redact: (text) => text.replaceAll('canary-secret', '[secret]') },
    stop: stopSignal(),
  }),
);
