/** Awaits `work` and returns its result. Calls `aborted` if the signal is aborted before that, or has been already. */
export async function onAbortDuring<T>(
  work: Promise<T>,
  signal: AbortSignal | undefined,
  aborted: () => void,
): Promise<T> {
  if (signal?.aborted === true) aborted();
  signal?.addEventListener("abort", aborted);
  try {
    return await work;
  } finally {
    signal?.removeEventListener("abort", aborted);
  }
}
