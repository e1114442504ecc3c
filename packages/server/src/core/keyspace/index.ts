/**
 * keyspace: commands about all keys, or about keys of several shards, which ask these for them.
 *
 * Invariants
 * - Every command asks in bounded portions, holds a bounded answer, and ends within a bounded time; SCAN with what it has.
 * - SCAN leaves out no key that is there all the time (why: `scan.ts`). No state of it is kept for a client.
 * - The part of a client on the cluster port is what its node leads, because such clients ask every node. While a shard's
 *   leader is not known, no node leaves it out on a guess.
 *
 * It does not: know where keys lie (the replica reads them) or judge when they have ended.
 */
export { keyspaceAnswers } from "./answers.ts";
export { failureOf } from "./failure.ts";
export { type Asking, askShard } from "./shards.ts";
