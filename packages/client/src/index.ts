/**
 * The client library for sherd. It also works with any server that implements the Redis Cluster protocol.
 *
 * Applications call `connect`, which returns a `Client`. Load generators, proxies and tools can use two lower-level
 * classes: `RespConnection` is one connection to one node, and `ClusterConnections` routes each command to the node
 * that serves its slot. Both take callbacks, which avoids the cost of a promise per command.
 *
 * A call such as `client.put` passes through `client.ts` (builds the command), `requests.ts` (wraps it in a promise),
 * `routing/router.ts` (finds its shard), `routing/shard.ts` (sends and retries it) and `connection.ts` (the socket).
 *
 * Invariants
 * - Every command completes exactly once: with the server's reply, or with a `ClientError` that says whether the
 *   command may have taken effect.
 * - A command that may have taken effect is retried only by a `Client`, and only with the same session and sequence
 *   number, so that the shard deduplicates it (`routing/`).
 * - An address that a server has announced gets no command of the application until `identity.ts` has checked it.
 * - Every queue is bounded. `limits.ts` names each limit and gives its reason.
 */

export type { Key, TtlOptions } from "./arguments.ts";
export type { BloomFilters, BloomInfo, BloomItem, BloomReserveOptions } from "./bloom-filters.ts";
export {
  Aborted,
  Busy,
  Conflict,
  Denied,
  Indeterminate,
  PartialFailure,
  Refused,
  SessionLimit,
  Timeout,
  TooLarge,
  Unavailable,
  Unsupported,
} from "./call-errors.ts";
export { Client, type PutOptions } from "./client.ts";
export { ClusterConnections, type ClusterOptions } from "./cluster.ts";
export { bytesCodec, type Codec, jsonCodec, textCodec } from "./codec.ts";
export type { CommandArgument } from "./command-arguments.ts";
export type { CommandOptions } from "./commands.ts";
export { type ClientOptions, type ConnectOptions, connect } from "./connect.ts";
export {
  type Ask,
  type CommandResult,
  type IdentityCheck,
  RespConnection,
  type RespConnectionOptions,
  type ResultHandler,
} from "./connection.ts";
export { ClientError, type ClientErrorCode, clientErrorCatalogue, type Outcome, UnconfirmedServer } from "./errors.ts";
export type { JsonValue } from "./exact-json.ts";
export type { Attributes, CallEnd, Hooks } from "./hooks.ts";
export { ClusterIdentity, checkSherdNode } from "./identity.ts";
export type { JsonDocuments, JsonPath, JsonResults, JsonSetOptions, JsonType } from "./json-documents.ts";
export {
  encodeCommand,
  keySlot,
  RespError,
  RespMap,
  RespProtocolError,
  RespPush,
  type RespValue,
} from "./protocol/index.ts";
export type { CallOptions } from "./requests.ts";
export type { Scan, ScanOptions } from "./scan.ts";
export { withServerName } from "./server-name.ts";
export { type Address, addressName, parseAddress, parseClusterSlots, SLOT_COUNT, type SlotRange } from "./slot-map.ts";
export type { StaleOptions, StaleValue } from "./stale-reads.ts";
export type { Message, SubscribeOptions, Subscription } from "./subscription.ts";
export type { Transaction } from "./transaction.ts";
export { splitUrl, type UrlParts } from "./url.ts";
