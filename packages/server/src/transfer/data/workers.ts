import { Semaphore } from "async-mutex";

/**
 * Works on the items in order, on at most `count` at a time. After a failure it starts no further item, and rejects
 * once the running ones have ended, so that none of them outlives the call.
 */
export async function runWorkers<Item>(
  items: readonly Item[],
  count: number,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const failures: unknown[] = [];
  const workers = new Semaphore(count);
  const run = async (item: Item): Promise<void> => {
    if (failures.length === 0) await work(item).catch((error: unknown) => failures.push(error));
  };
  await Promise.all(items.map((item) => workers.runExclusive(() => run(item))));
  if (failures.length > 0) throw failures[0];
}
