import type { ClientBase } from 'pg';

/*
 * The plan and the cutover use this estimate to detect a write pause limit that network latency makes
 * impossible to meet.
 */

/** The number of sequential round trips between the table locks and the end of `fence`, rounded up. */
const roundTrips = 30;

/**
 * Estimates the shortest write pause that a cutover can achieve, from the round-trip time of the slowest
 * server.
 */
export async function shortestWritePauseMs(...clients: readonly ClientBase[]): Promise<number> {
  return Math.ceil(roundTrips * Math.max(...(await Promise.all(clients.map(roundTripMs)))));
}

/**
 * Takes the fastest of several samples, so that a momentary delay does not reject a cutover. A sample within
 * 1 ms was not delayed, so it ends the measurement.
 */
export async function roundTripMs(client: ClientBase): Promise<number> {
  let fastest = Infinity;
  for (let sample = 0; sample < 8 && fastest > 1; sample++) {
    const startedAt = performance.now();
    await client.query('SELECT');
    fastest = Math.min(fastest, performance.now() - startedAt);
  }
  return fastest;
}
