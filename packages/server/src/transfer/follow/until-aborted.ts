import { setTimeout as sleep } from "node:timers/promises";

const DAY_MS = 86_400_000;

/** Keeps the process alive until the signal is aborted, and then rejects. One timer cannot wait longer than 25 days. */
export async function untilAborted(signal: AbortSignal): Promise<never> {
  for (;;) await sleep(DAY_MS, undefined, { signal });
}
