/**
 * model: what Redis does with hashes, lists, sets and sorted sets, written with arrays, Maps and Sets.
 *
 * Invariants
 * - It imports nothing from the product, so a mistake that all replicas make alike is not repeated here.
 * - It is compared with `redis-server` on the requests that the simulated clients send (`workload/collection-requests.test.ts`).
 *
 * It does not: check syntax, expire keys, or know commands with random replies outside of scripts.
 */
export { execute, type Request, show, type Words } from "./execute.ts";
export { type Collection, Keyspace, type Kind, membersOf } from "./keyspace.ts";
export { type Expected, Failure, matches, type Seen, showReply } from "./replies.ts";
export { SCRIPTS, type Script } from "./scripts.ts";
