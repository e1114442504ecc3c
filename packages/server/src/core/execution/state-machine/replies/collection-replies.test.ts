import { expect, test } from "vitest";
import { Entries, Replica } from "../testing/replica.ts";

/** Each command with the one that stores its element. */
const READS = [
  ["lpop k", "rpush k"],
  ["rpop k 1", "rpush k"],
  ["lmove k other left left", "rpush k"],
  ["lrange k 0 -1", "rpush k"],
  ["hgetall k", "hset k f"],
  ["xrange k - +", "xadd k * f"],
] as const;

test.each([2_000, 35_000, 41_000])("a reply with an element of %i bytes outlives the store's memory", (bytes) => {
  for (const [read, write] of READS) {
    const log = new Entries().raise();
    // This replica has no cache, so a flush frees its blocks, which tests overwrite.
    const replica = new Replica(0, {}, 65_536);
    log.add(`${write} ${"a".repeat(bytes)}`, read);
    replica.apply(log);
    replica.flush();
    expect(() => replica.expectRepliesToStay(), read).not.toThrow();
  }
});
