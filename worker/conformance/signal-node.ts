import { type EffectContext, type NodeHost, RollgateError } from '../../core/index.js';

/**
 * Sends signal `$1` to process `$2` and its descendants. The process is stopped first, so that it cannot fork
 * in the meantime.
 */
const script = `
  family() { echo "$1"; for child in $(cat "/proc/$1/task/"*/children 2>/dev/null); do family "$child"; done; }
  kill -s STOP "$2" || exit
  # Ignore processes that have exited in the meantime.
  kill -s "$1" $(family "$2") 2>/dev/null || true`;

/** @throws `HOST_UNKNOWN` if the signal cannot be sent. */
export async function signalNode(
  host: NodeHost,
  pid: number,
  signal: 'KILL' | 'STOP' | 'CONT',
  ctx: EffectContext,
): Promise<void> {
  // `rollgate` becomes the script's `$0`.
  const args = ['-uc', script, 'rollgate', signal, String(pid)];
  const tool = { artifact: '/bin', executable: 'sh', args, timeoutMs: 10_000 };
  const { code, stderr } = await host.exec.run(tool, ctx);
  if (code === 0) return;
  throw new RollgateError(
    'HOST_UNKNOWN',
    `could not send SIG${signal} to process ${pid} of ${host.node.id}: ${stderr.trim() || `exit code ${code}`}`,
    "Make sure that the user who owns the node's data directory has permission to signal the process.",
  );
}
