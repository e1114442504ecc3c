import { type LatencySummary, summarizeLatencies } from "./statistics.ts";

export interface LoadResult extends LatencySummary {
  /** The rate of completed operations. */
  readonly perSecond: number;
}

/**
 * Runs a closed-loop load: each client starts its next operation when its previous one has completed, until `isOver`
 * returns true for it. Clients are numbered from 0. After an operation has failed, no further one starts, and the error
 * is thrown when those in flight have completed.
 */
export async function closedLoop(
  clients: number,
  isOver: (client: number) => boolean,
  operation: (client: number) => Promise<unknown>,
): Promise<LoadResult> {
  const latenciesMs: number[] = [];
  const errors: unknown[] = [];
  const run = async (client: number): Promise<void> => {
    while (errors.length === 0 && !isOver(client)) {
      const sentMs = performance.now();
      await operation(client);
      latenciesMs.push(performance.now() - sentMs);
    }
  };
  const startedMs = performance.now();
  await Promise.all(Array.from({ length: clients }, (_, client) => run(client).catch((error) => errors.push(error))));
  const seconds = (performance.now() - startedMs) / 1_000;
  if (errors.length > 0) throw errors[0];
  return { ...summarizeLatencies(latenciesMs), perSecond: latenciesMs.length / seconds };
}

/** Returns a function that returns true from `seconds` after this call. */
export function afterSeconds(seconds: number): () => boolean {
  const endMs = performance.now() + seconds * 1_000;
  return () => performance.now() >= endMs;
}
