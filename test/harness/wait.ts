/** The polling interval. */
const LOOK_MS = 20;

/**
 * Polls until `look` returns a value other than undefined. It is meant for state in another process that emits no
 * event. If `look` throws, polling continues. After `ms`, the function throws an error that names `what`, with the last
 * error as its cause.
 */
export async function eventually<T>(
  what: string,
  ms: number,
  look: () => Promise<T | undefined> | T | undefined,
): Promise<T> {
  const deadlineMs = performance.now() + ms;
  let lastError: unknown;
  for (;;) {
    try {
      const found = await look();
      if (found !== undefined) return found;
    } catch (error) {
      lastError = error;
    }
    if (performance.now() > deadlineMs) throw new Error(`waited ${ms} ms for ${what}`, { cause: lastError });
    await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
  }
}
