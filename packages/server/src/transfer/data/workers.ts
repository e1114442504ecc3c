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
  let next = 0;
  const run = async (): Promise<void> => {
    while (next < items.length && failures.length === 0)
      await work(items[next++] as Item).catch((error: unknown) => failures.push(error));
  };
  await Promise.all(Array.from({ length: Math.min(count, items.length) }, run));
  if (failures.length > 0) throw failures[0];
}
