import { type EffectContext, type NodeHost, RollgateError } from '../core/index.js';

/** It stands still first, so that it starts no further process meanwhile. */
const script = `
  family() { echo "$1"; for child in $(cat "/proc/$1/task/"*/children 2>/dev/null); do family "$child"; done; }
  kill -s STOP "$2" || exit
  # One that has ended meanwhile needs no signal.
  kill -s "$1" $(family "$2") 2>/dev/null || true`;

/** To a process and everything that it has started, on the host of its node. @throws HOST_UNKNOWN */
export async function signalNode(
  host: NodeHost,
  pid: number,
  signal: 'KILL' | 'STOP' | 'CONT',
  ctx: EffectContext,
): Promise<void> {
  const args = ['-c', script, 'rollgate', signal, String(pid)];
  const tool = { artifact: '/bin', executable: 'sh', args, timeoutMs: 10_000 };
  const { code, stderr } = await host.exec.run(tool, ctx);
  if (code === 0) return;
  throw new RollgateError(
    'HOST_UNKNOWN',
    `could not send SIG${signal} to process ${pid} of ${host.node.id}: ${stderr.trim() || `exit code ${code}`}`,
    "Make sure that the user who owns the node's data directory has permission to signal the process.",
  );
}
