import { randomUUID } from "node:crypto";
import { z } from "zod";
import { CHECKPOINT_PREFIX, STANDBY_CHECKPOINT_KEY } from "../../core/archive/index.ts";
import { isLsn, type Lsn } from "../../core/base/index.ts";
import { keyInSlot, type Store } from "../data/index.ts";
import { type ExpiryMode, FencedKey } from "../replay/index.ts";
import type { MirrorKey, MirrorPosition } from "./mirror-types.ts";

/* The follower's own keys in the target (docs/formats/standby.md). */

export interface StandbyCheckpoint {
  readonly format: 1;
  readonly phase: "loading" | "following" | "promoting" | "releasing";
  /** The process that may commit, and the number of processes that have claimed the target so far. */
  readonly owner: string;
  readonly epoch: number;
  readonly position: MirrorPosition;
  /** The functions, the indexes and the keys in `PENDING_KEY` may differ from those at `position`. */
  readonly pending?: true | undefined;
  /** The pending keys belong to a round that is applied in parts. */
  readonly inParts?: true | undefined;
  /** The target has refused to create or drop an index. */
  readonly indexesDiffer?: true | undefined;
  /** While loading, the number of keys that are known to be stored. */
  readonly loadedKeys?: number | undefined;
  /** It grows once a second while a follower finds nothing more in the archive. */
  readonly idleChecks?: number | undefined;
  /** While releasing, whether the target has the last write of a fenced source. */
  readonly drained?: boolean | undefined;
  readonly held: ExpiryMode;
  /** A sherd target's own history when its load began. */
  readonly history?: MirrorPosition["cluster"]["history"] | undefined;
  readonly counters?: Counters | undefined;
  /** A sentence that says why the target may differ from the source in unknown keys. */
  readonly diverged?: string | undefined;
  /** A forced promotion has accepted the divergence, so a follower goes on. */
  readonly accepted?: true | undefined;
}

/** The statistics of a Redis that reveal changes by others. */
export interface Counters {
  readonly processId: string;
  /** The number of keys in each database. */
  readonly keys: string;
  readonly changes: number;
  readonly pfcounts: number;
}

const count = z.number().int().nonnegative();
const HISTORY = z.object({ cluster: z.string(), recovery: count, skip: count });
export const POSITION: z.ZodType<MirrorPosition> = z.object({
  timeline: count,
  segment: z.object({ number: z.number(), id: z.string() }),
  lsns: z.array(z.tuple([count, z.custom<Lsn>(isLsn)])),
  lastGroup: count,
  cluster: z.object({ history: HISTORY, directories: z.array(z.string()) }),
  timeMs: z.number(),
  bases: z.array(z.string()),
  doubt: z.string().optional(),
  upstream: z.object({ timeMs: z.number(), isPartial: z.boolean(), doubt: z.string().optional() }).optional(),
});
export const CHECKPOINT: z.ZodType<StandbyCheckpoint> = z.object({
  format: z.literal(1),
  phase: z.enum(["loading", "following", "promoting", "releasing"]),
  owner: z.string(),
  epoch: count,
  position: POSITION,
  pending: z.literal(true).optional(),
  inParts: z.literal(true).optional(),
  indexesDiffer: z.literal(true).optional(),
  loadedKeys: count.optional(),
  idleChecks: count.optional(),
  drained: z.boolean().optional(),
  held: z.object({ key: z.boolean(), field: z.boolean() }).or(z.literal("suspended")),
  history: HISTORY.optional(),
  counters: z.object({ processId: z.string(), keys: z.string(), changes: z.number(), pfcounts: count }).optional(),
  diverged: z.string().optional(),
  accepted: z.literal(true).optional(),
});

export const checkpointKeyOf = (store: Store): FencedKey<StandbyCheckpoint> =>
  new FencedKey(store, STANDBY_CHECKPOINT_KEY.slice(CHECKPOINT_PREFIX.length), CHECKPOINT);

/** Reading does not disturb a running follower. */
export const readCheckpoint = (store: Store): Promise<StandbyCheckpoint | undefined> => checkpointKeyOf(store).read();

/** Returns a sentence if the target may lack a part of the source's state at the checkpoint's position. */
export function whyIncomplete({ phase, pending, diverged, accepted, position }: StandbyCheckpoint): string | undefined {
  if (diverged !== undefined && accepted !== true) return diverged;
  if (phase === "loading") return "Its initial load is not finished.";
  if (position.upstream?.isPartial === true) return "Its source is a standby that is being loaded.";
  return pending === true ? "Its replayer has not confirmed the last changes." : undefined;
}

/** The time up to which a position has all writes of clients. In a chain, they have written to the first cluster. */
export const completeToMs = ({ timeMs, upstream }: MirrorPosition): number =>
  Math.min(timeMs, upstream?.timeMs ?? timeMs);

export const doubtOf = ({ doubt, upstream }: MirrorPosition): string | undefined => doubt ?? upstream?.doubt;

/** Returns sentences with all reasons why some of the target's keys may be wrong, or undefined if there is none. */
export function whyInexact(checkpoint: StandbyCheckpoint): string | undefined {
  const doubt = doubtOf(checkpoint.position);
  const reasons = [
    checkpoint.diverged,
    whyIncomplete({ ...checkpoint, accepted: true }),
    doubt && `It may have wrong values, because ${doubt}.`,
  ];
  return reasons.filter((one) => one !== undefined).join(" ") || undefined;
}

/** A list in database 0, whose elements come from `encodeNames`. */
export const PENDING_KEY: string = `${STANDBY_CHECKPOINT_KEY}:pending`;

/** The key under which a large value is built. It is in the slot of the real key, so that RENAME copies nothing. */
export const stagingKeyOf = ({ database, slot }: MirrorKey): MirrorKey => ({
  database,
  slot,
  key: Buffer.from(`${STANDBY_CHECKPOINT_KEY}:${keyInSlot(slot).toString("latin1")}${randomUUID()}`, "latin1"),
});

const NAME_HEADER_BYTES = 7;

export function encodeNames(keys: readonly MirrorKey[]): Buffer {
  const bytes = Buffer.alloc(keys.reduce((sum, { key }) => sum + NAME_HEADER_BYTES + key.length, 0));
  let at = 0;
  for (const { database, slot, key } of keys) {
    bytes.writeUInt8(database, at);
    bytes.writeUInt16LE(slot, at + 1);
    bytes.writeUInt32LE(key.length, at + 3);
    bytes.set(key, at + NAME_HEADER_BYTES);
    at += NAME_HEADER_BYTES + key.length;
  }
  return bytes;
}

export function decodeNames(element: Uint8Array): MirrorKey[] {
  const [bytes, keys]: [Buffer, MirrorKey[]] = [Buffer.from(element), []];
  for (let at = 0; at < bytes.length; ) {
    const end = at + NAME_HEADER_BYTES + bytes.readUInt32LE(at + 3);
    const slot = bytes.readUInt16LE(at + 1) as MirrorKey["slot"];
    keys.push({ database: bytes.readUInt8(at), slot, key: bytes.subarray(at + NAME_HEADER_BYTES, end) });
    at = end;
  }
  return keys;
}
