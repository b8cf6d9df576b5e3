import { Client, type ClientConfig } from 'pg';

/** How long this process is taken to be awake between two looks, ms. */
const stepMs = 50;

/**
 * Calls when so many ms have gone by in which an answer could have been read. A worker that starts other programs, or gets no
 * processor, stands still for seconds, and then its timers come before what has arrived meanwhile.
 * @returns what calls it off
 */
export function afterAwake(ms: number, call: () => void): () => void {
  let left = ms;
  let isOff = false;
  const timer = setInterval(
    () => {
      left -= stepMs;
      if (left > 0) return;
      clearInterval(timer);
      setImmediate(() => isOff || call());
    },
    Math.min(ms, stepMs),
  );
  timer.unref();
  return () => {
    isOff = true;
    clearInterval(timer);
  };
}

type PatientConfig = ClientConfig & { readonly patienceMs?: number };

/** Its own timer would take a worker that stood still for a server that is silent. */
export const patiently = (options: ClientConfig): PatientConfig => ({
  ...options,
  patienceMs: options.connectionTimeoutMillis ?? 0,
  connectionTimeoutMillis: (options.connectionTimeoutMillis ?? 0) + 60_000,
});

export class PatientClient extends Client {
  constructor(options: PatientConfig = {}) {
    super(options);
    const { patienceMs = 0 } = options;
    if (patienceMs === 0) return;
    const late = (): void => void this.connection.stream.destroy(new Error('timeout expired'));
    const stop = afterAwake(patienceMs, late);
    this.once('connect', stop);
    this.once('end', stop);
  }
}
