/**
 * Node.js can garbage-collect an `AbortSignal.timeout` that only `AbortSignal.any` refers to, and the timeout
 * then never fires (https://github.com/nodejs/node/issues/57736). Here, the timer keeps its signal alive.
 */
export function timeoutSignal(ms: number, signal?: AbortSignal): AbortSignal {
  const timeout = new AbortController();
  const expire = (): void =>
    timeout.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'));
  setTimeout(expire, ms).unref();
  return signal ? AbortSignal.any([timeout.signal, signal]) : timeout.signal;
}
