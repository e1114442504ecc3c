import { randomBytes } from "node:crypto";
import { type Call, type Load, textOf } from "./load.ts";

const [KEY, GROUP] = ["events", "readers"];
const LENGTH = "2000";
const ENTRY_BYTES = 1_024;
const ENTRIES_PER_STEP = 50;
const STEPS_PER_CONSUMER = 3;

type Entry = [id: Uint8Array, fields: Uint8Array[]];

/**
 * Writes and reads a capped stream. Each consumer leaves its last entries pending, and its successor claims them and
 * deletes it. By then, every entry must have been delivered.
 */
export async function startStream(load: Load, call: Call): Promise<void> {
  await call("XGROUP", "CREATE", KEY, GROUP, "$", "MKSTREAM");
  const undelivered = new Set<string>();
  const add = async (): Promise<void> => {
    undelivered.add(textOf(await call("XADD", KEY, "MAXLEN", LENGTH, "*", "data", randomBytes(ENTRY_BYTES))));
  };
  const acknowledge = async (entries: readonly Entry[]): Promise<void> => {
    const ids = entries.map(([id]) => textOf(id));
    for (const id of ids) undelivered.delete(id);
    if (ids.length > 0) await call("XACK", KEY, GROUP, ...ids);
  };
  let consumer = "consumer-0";
  load.repeat("stream", 1_000, async (round) => {
    await Promise.all(Array.from({ length: ENTRIES_PER_STEP }, add));
    const read = (await call("XREADGROUP", "GROUP", GROUP, consumer, "STREAMS", KEY, ">")) as
      | [[Uint8Array, Entry[]]]
      | null;
    if (round % STEPS_PER_CONSUMER > 0) return acknowledge(read?.[0][1] ?? []);
    const successor = `consumer-${round + 1}`;
    const claimed = (await call("XAUTOCLAIM", KEY, GROUP, successor, "0", "0", "COUNT", LENGTH)) as [
      Uint8Array,
      Entry[],
    ];
    await acknowledge(claimed[1]);
    await call("XGROUP", "DELCONSUMER", KEY, GROUP, consumer);
    consumer = successor;
    if (undelivered.size > 0) load.fail(`the stream lost ${undelivered.size} entries, such as ${[...undelivered][0]}`);
    undelivered.clear();
  });
}
