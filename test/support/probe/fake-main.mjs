// The probe's process with a system that is a file: keys are appended to <directory>/store; `outage` in the
// directory makes it refuse, `hang` makes it not answer, `drop` makes it acknowledge and forget, `stale` makes it read
// what was there before. With FAKE_REGISTERS it has registers; what they hold is what the file says. Its clients
// can keep to a group: `outage-<group>` and `drop-<group>` are for that one alone, and a register is in one group only.
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const dist = process.env.ROLLGATE_DIST ?? new URL('../../../dist', import.meta.url).pathname;
const { runProbe } = await import(join(dist, 'probe/process.js'));
const { stopSignal } = await import(join(dist, 'probe/process.js'));

const directory = process.env.FAKE_STORE;
const is = (name) => existsSync(join(directory, name));
const answer = async () => {
  while (is('hang')) await new Promise((resolve) => setTimeout(resolve, 10));
};
const registers = process.env.FAKE_REGISTERS === undefined ? undefined : Number(process.env.FAKE_REGISTERS);
const history = Array.from({ length: registers ?? 0 }, () => []);
const set = (writer, seq) => history[writer % registers]?.push({ runId: 'run-1', writer, seq });
if (is('store')) {
  for (const line of readFileSync(join(directory, 'store'), 'utf8').trimEnd().split('\n')) {
    set(...line.split(' ').map(Number));
  }
}
const probe = {
  registers: () => Promise.resolve(registers),
  byGroup: true,
  connect: ({ nodes }, { group }) => ({
    async write({ writer, seq }) {
      await answer();
      if (is('outage') || is(`outage-${group}`))
        return { kind: 'refused', reason: 'outage, said canary-secret' };
      if (!is('drop') && !is(`drop-${group}`)) {
        appendFileSync(join(directory, 'store'), `${writer} ${seq}\n`);
        set(writer, seq);
      }
      return { kind: 'acknowledged' };
    },
    async read(_, register) {
      if (is('outage') || is(`outage-${group}`)) throw new Error('outage');
      if (group !== undefined && nodes[register % nodes.length].group !== group) return undefined;
      return history[register]?.at(is('stale') ? -20 : -1);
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
