import type { EffectContext } from '../context.js';

/** Runs commands on the host of one node, including while the node is stopped. */
export interface NodeExec {
  /**
   * Runs a binary from an installation directory as the node's operating system user, and waits for the
   * process to exit.
   *
   * @throws `HOST_UNKNOWN` if the binary cannot be run or times out. A host of kind `installed` instead returns
   * the exit code of `timeout`, such as 127 or 124.
   */
  run(tool: ToolRun, ctx: EffectContext): Promise<ToolResult>;
}

export interface ToolResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** A command to run on the node's host. The arguments are not interpreted by a shell. */
export interface ToolRun {
  /** The installation directory, or an empty string if `executable` is a path on the host. */
  readonly artifact: string;
  /** The path of the binary relative to `artifact`, such as `etcdutl`. */
  readonly executable: string;
  readonly args: readonly string[];
  readonly timeoutMs: number;
  /** The data for standard input. The default is none. */
  readonly input?: string;
  /** Variables to add to the user's environment. */
  readonly env?: Readonly<Record<string, string>>;
}
