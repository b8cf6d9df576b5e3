import type { EffectContext } from '../context.js';

/** Temporarily tunes the network of the host to shorten a switchover. */
export interface NodeNetwork {
  /**
   * Temporarily enables immediate TCP acknowledgments (`quickack`) on the routes to the given peers.
   *
   * @throws An `Error` if it is unknown whether the network routes were changed. Even then, any change to the
   * routes is reverted automatically.
   */
  enableQuickack(wanted: Quickening, ctx: EffectContext): Promise<Quickened>;
}

/** That a machine acknowledges at once what it receives from others, for a while. */
export interface Quickening {
  /** Only where a program of this name runs. */
  readonly program: string;
  /** Names or addresses. */
  readonly peers: readonly string[];
  /** After so long the machine by itself is as before. */
  readonly forMs: number;
}

/** `not-needed`: the program does not run there, the routes are so already, or they are none that we change. */
export type Quickened = 'borrowed' | 'not-needed' | 'not-permitted';
