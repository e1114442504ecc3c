import { crc32, type GroupId, type Slot } from "sherd/core/base";
import type { AppliedState } from "sherd/core/execution/state-machine";
import type { Node } from "sherd/core/node";
import { BOOTSTRAP } from "sherd/core/raft";
import { nextExpiryOf } from "sherd/core/storage/btree";
import { type Row, RowKind } from "sherd/core/storage/store";
import type { Log } from "sherd/core/storage/wal";
import type { RaftWatcher } from "./observed-raft.ts";

export const LSNS_PER_ENTRY = 8192;

/** A command's log sequence number (LSN): entry index × `LSNS_PER_ENTRY` + position in the entry. */
export type Lsn = number;

/** The checkers count indexes as if the log began at 1, so that their LSNs are numbers in an old cluster too. */
export const lsnAt = (index: number, position: number): Lsn =>
  (index - BOOTSTRAP.index + 1) * LSNS_PER_ENTRY + position;

export const entryIndexOf = (lsn: Lsn): number => Math.floor(lsn / LSNS_PER_ENTRY) + BOOTSTRAP.index - 1;

export const nextLsnOf = ({ index, commandsApplied }: AppliedState): Lsn => lsnAt(index + 1, commandsApplied);

/** What one command did to one key. */
export interface RowChange {
  readonly slot: Slot;
  readonly key: string;
  /** Undefined if the key was deleted. */
  readonly row: { readonly version: number; readonly checksum: number; readonly expiresAtMs: number } | undefined;
}

export function storedRow({ kind, expiresAtMs, payload }: Row, version: number): NonNullable<RowChange["row"]> {
  // Record the earliest expiry of the key or its fields, because expiry changes the row without a command.
  const nextExpiryMs = kind === RowKind.string ? 0 : nextExpiryOf(payload);
  return { version, checksum: crc32(payload), expiresAtMs: expiresAtMs || nextExpiryMs };
}

/** The effect of a command that the shard has escalated to the coordinator. */
export const ESCALATED = "escalated to the coordinator";

/** The events of one node that the checkers observe. */
export interface NodeWatcher extends RaftWatcher {
  /** The command at `lsn` took effect. */
  onEffect(lsn: Lsn, group: GroupId, command: string, effect: string, changes: readonly RowChange[]): void;
  /** A linearizable read has arrived. The caller must call the returned function when the read is served. */
  onRead(slot: Slot, what: string, shard?: GroupId): () => void;
  /** A message is sent to another node. `request` is its request id, if it expects a reply. */
  onSent(message: Uint8Array, request: bigint | undefined): void;
  onIterationEnd(node: Node): void;
  onProcessEnd(): void;
  /** The rows that the next process will find in the engine. */
  onImage(rows: ReadonlyMap<string, Uint8Array>): void;
  /** A process has opened its WAL. Returns the wrapper that the node must use. */
  watchLog(log: Log): Log;
}

const ignore = (): void => {};

/** A watcher for runs in which the replicas need not agree. */
export const NO_CHECKS: NodeWatcher = {
  onRole: ignore,
  onCommitted: ignore,
  watchLog: (log) => log,
  onRead: () => ignore,
  onOpen: ignore,
  onConfChange: ignore,
  onConfState: ignore,
  onReady: ignore,
  onDropped: ignore,
  onRoundBegun: ignore,
  onRoundConfirmed: ignore,
  onEffect: ignore,
  onSent: ignore,
  onIterationEnd: ignore,
  onProcessEnd: ignore,
  onImage: ignore,
};
