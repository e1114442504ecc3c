/**
 * The workloads over keys of several shards, which the simulator and the chaos test share: list-append, a bank, keys
 * that expire together, function libraries that come and go, and snapshots. Single-shard commands use the same keys.
 * Only the simulator runs those on JSON documents and Bloom filters.
 *
 * Invariants
 * - A client is a generator that yields pipelines and is resumed with their replies, so it needs no I/O and no clock.
 * - A rejection is trusted: the request had no effect and never will. Any error that `excuses/` does not list for such a
 *   request is a violation. The caller's connections must check the evidence for the others.
 *
 * This folder does not open connections. Its caller provides them.
 */
export { Failure, type Seen } from "../checkers/model/index.ts";
export { BlobWorkloads } from "./blob-workloads.ts";
export {
  type Exchange,
  multi,
  type Program,
  type Received,
  send,
  sendOne,
  type WorkloadOptions,
  watchAndRead,
} from "./exchange.ts";
export { OrderModes } from "./order-modes.ts";
export { type TransactionClient, TransactionWorkloads } from "./workloads.ts";
