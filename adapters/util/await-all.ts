export async function awaitAll(calls: readonly Promise<unknown>[]): Promise<void> {
  const results = await Promise.allSettled(calls);
  const failed = results.find((e) => e.status === 'rejected');
  if (failed) throw failed.reason;
}
