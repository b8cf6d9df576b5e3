import { Client, type Connection } from 'pg';
import { messageOf } from '../../../core/index.js';
import { sleepUnlessAborted } from '../../../adapters/util/poll.js';
import { type ConsumerOptions, tokensIn } from './recvlogical.js';

/**
 * Runs a `pgoutput` consumer that behaves like Debezium: it confirms only commits, only periodically, and loses its
 * unconfirmed changes when it is disconnected.
 */
export function startPeriodicConsumer(
  { servers, slot, publication = '', ...login }: ConsumerOptions,
  intervalMs: number,
) {
  const stopped = new AbortController();
  const received = { output: '', errors: '' };
  const confirmations = { arePaused: false };

  async function stream(client: Client): Promise<void> {
    await client.connect();
    const { rows } = await client.query<{ transaction_read_only: string }>('SHOW transaction_read_only');
    if (rows[0]?.transaction_read_only === 'on') return;
    const connection = client.connection as Connection & { sendCopyFromChunk(chunk: Buffer): void };
    let [open, committed, commitLsn, confirmedLsn] = ['', '', 0n, 0n];
    const sendStatus = () => {
      const status = Buffer.alloc(34);
      status.write('r');
      for (const offset of [1, 9, 17]) status.writeBigUInt64BE(confirmedLsn, offset);
      connection.sendCopyFromChunk(status);
    };
    connection.on('copyData', ({ chunk }: { chunk: Buffer }) => {
      const text = chunk.toString('latin1');
      if (text.startsWith('k') && chunk[17] === 1) sendStatus();
      open += text;
      if (text[25] !== 'C' || tokensIn(open).length === 0) return;
      [open, committed, commitLsn] = ['', committed + open, chunk.readBigUInt64BE(35)];
    });
    const timer = setInterval(() => {
      if (confirmations.arePaused) return;
      received.output += committed;
      [committed, confirmedLsn] = ['', commitLsn];
      sendStatus();
    }, intervalMs);
    await client
      .query(
        `START_REPLICATION SLOT ${slot} LOGICAL 0/0 (proto_version '1', publication_names '${publication}')`,
      )
      .finally(() => clearInterval(timer));
  }

  async function run(): Promise<void> {
    const record = (error: unknown) => (received.errors += `${messageOf(error)}\n`);
    for (let attempt = 0; await sleepUnlessAborted(500, stopped.signal); attempt++) {
      const { host, port } = servers[attempt % servers.length] ?? {};
      const config = { ...login, host, port, replication: 'database' };
      const client = new Client(config).on('error', record);
      const disconnect = () => client.connection.stream.destroy();
      stopped.signal.addEventListener('abort', disconnect);
      await stream(client).catch(record).finally(disconnect);
      stopped.signal.removeEventListener('abort', disconnect);
    }
  }
  const running = run();
  return {
    received,
    confirmations,
    tokens: (): number[] => tokensIn(received.output),
    async stop(): Promise<void> {
      stopped.abort();
      await running;
    },
  };
}
