/**
 * env: the interfaces through which core reaches the outside world.
 *
 * Invariants
 * - Operations are asynchronous: a completion is an event, delivered on the node's thread and never inside the call
 *   that started the operation. The synchronous calls of `Disk` are the exception.
 * - A completion means success. A disk failure goes to `Env.fatal`, which does not return. A failed write or sync is
 *   never retried on the same file, because the kernel may have dropped the pages and cleared the error.
 * - All nondeterminism passes through these interfaces, so the simulator can derive it from its seed.
 * - No method is optional, because a wrapper that omitted one would silently turn its feature off.
 *
 * This folder has no implementations. `platform/` has those for real nodes, and `packages/sim` the simulated ones.
 */

export type { ApplyMarker, ApplyPosition } from "./apply-marker.ts";
export type { Clock } from "./clock.ts";
export { DISK_OPERATION_KINDS, type Disk, type DiskFile, type DiskOperation, type DiskOperationKind } from "./disk.ts";
export type {
  Corruption,
  Engine,
  EngineBatch,
  EngineSnapshot,
  EngineWatcher,
  Ingestion,
  KeyBounds,
  PackedRows,
  PackedStep,
  PackedStepOptions,
  RangeOptions,
  RangeResult,
} from "./engine.ts";
export type { Env, Lz4 } from "./env.ts";
export {
  EVENT_LEVELS,
  type EventKind,
  type EventOutcome,
  type EventRecorder,
  logEvent,
  type NewEvent,
  recordEvent,
} from "./event-log.ts";
export {
  type FullCompactionAction,
  type FullCompactionControl,
  type FullCompactionStatus,
  isCompacting,
} from "./full-compaction.ts";
export type { LinkHealth, PeerLinks, PeerLinksHandler } from "./links.ts";
export type { CloseReason, Connection, ConnectionHandler, Network } from "./network.ts";
