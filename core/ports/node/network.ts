import type { EffectContext } from '../context.js';

/** Temporarily tunes the network of the host to shorten a switchover. */
export interface NodeNetwork {
  /**
   * Temporarily enables immediate TCP acknowledgments (`quickack`) on the routes to the given peers.
   *
   * @throws An `Error` if it is unknown whether the network routes were changed. Even then, any change to the
   * routes is reverted automatically.
   */
  enableQuickack(request: QuickackRequest, ctx: EffectContext): Promise<QuickackResult>;
}

export interface QuickackRequest {
  /** The routes are changed only if a process with this executable name runs on the host. */
  readonly program: string;
  /** The host names or IP addresses of the peers. */
  readonly peers: readonly string[];
  /** The time after which the host restores the routes automatically. */
  readonly forMs: number;
}

/**
 * `borrowed` means that the routes were changed temporarily. `not-needed` means that the process is not
 * running, the routes already use `quickack`, or they are of a type that rollgate does not change.
 */
export type QuickackResult = 'borrowed' | 'not-needed' | 'not-permitted';
