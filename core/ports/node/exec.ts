import type { EffectContext } from '../context.js';

/** Runs commands on the host of one node, including while the node is stopped. */
export interface NodeExec {
  /**
   * Runs a binary from an installation directory as the node's operating system user, and waits for the
   * process to exit.
   *
   * @throws `HOST_UNKNOWN` if the binary cannot be run or times out.
   */
  run(tool: ToolRun, ctx: EffectContext): Promise<ToolResult>;
}

export interface ToolResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** One program that runs to its end on the node's host. Argument vectors only, never a shell. */
export interface ToolRun {
  /** Directory of an artifact; empty: `executable` is a path of the host itself. */
  readonly artifact: string;
  /** Relative to it, e.g. `etcdutl`. */
  readonly executable: string;
  readonly args: readonly string[];
  readonly timeoutMs: number;
  /** On its standard input; default: nothing. */
  readonly input?: string;
  /** Beside the usual environment of the user. */
  readonly env?: Readonly<Record<string, string>>;
}
