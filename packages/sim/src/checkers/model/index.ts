/**
 * A reference model of Redis' hashes, lists, sets and sorted sets, written with arrays, Maps and Sets. It does not
 * check syntax or expire keys, and supports commands with random replies only inside scripts.
 *
 * Invariants
 * - The model imports nothing from the product, so it cannot share a mistake that all replicas make.
 * - `workload/collection-requests.slow.test.ts` compares it with `redis-server` on the simulated clients' requests.
 */
export { type Argv, execute, type Request, show } from "./execute.ts";
export { type Collection, Keyspace, type Kind, membersOf } from "./keyspace.ts";
export { type Expected, Failure, matches, type Seen, showReply } from "./replies.ts";
export { SCRIPTS, type Script } from "./scripts.ts";
