import { z } from "zod";
import { type DataRecord, type Store, textOf } from "../data/index.ts";
import { FencedKey } from "./fenced-key.ts";
import type { ExpiryMode } from "./held-ttls.ts";
import { JSON_DIALECTS, type JsonDialect } from "./json-dialect.ts";
import { isCheckpointKey } from "./scope.ts";

/** The progress of a replay, which is stored in the target. */
export interface Checkpoint {
  /** Identifies the snapshot that was loaded, which the offsets belong to. */
  readonly run: string;
  readonly phase: "clearing" | "loading" | "replaying" | "releasing";
  /** While loading, the number of keys that are known to be stored. */
  readonly keys: number;
  /** The offset of the next command in the source's log, and the source's database at that point. */
  readonly offset: number;
  readonly database: number;
  readonly held: ExpiryMode;
  /** The keys and commands that were skipped or have failed. */
  readonly omissions: number;
  /** The copy has stopped because slots of the source moved. It may have deleted their keys before it noticed. */
  readonly haveSlotsMoved?: boolean | undefined;
  /** It is known from the snapshot, which a restarted copier no longer has. */
  readonly jsonDialect?: JsonDialect | undefined;
  /** Undefined for a file. `processId` is the `run_id` of the master that has sent the stream. */
  readonly source?:
    | (SourcePart & { readonly replicationId: string; readonly processId?: string | undefined })
    | undefined;
}

/** Which part of a source a replication stream covers. */
export interface SourcePart {
  readonly masters: number;
  /** Texts that describe the master's slots, and the databases that are copied. */
  readonly layout: string;
  readonly databases: string;
}

const count = z.number().int().nonnegative();
const CHECKPOINT: z.ZodType<Checkpoint> = z.object({
  run: z.string(),
  phase: z.enum(["clearing", "loading", "replaying", "releasing"]),
  keys: count,
  offset: count,
  database: count,
  held: z.object({ key: z.boolean(), field: z.boolean() }).or(z.literal("suspended")),
  omissions: count,
  haveSlotsMoved: z.boolean().optional(),
  jsonDialect: z.enum(JSON_DIALECTS).optional(),
  source: z
    .object({
      replicationId: z.string(),
      processId: z.string().optional(),
      masters: count,
      layout: z.string(),
      databases: z.string(),
    })
    .optional(),
});

/**
 * An import must skip such a checkpoint. It also skips the keys whose time has passed, so a replay that continued from
 * there would lose those that the source has renewed. A checkpoint with held times is still needed to release them.
 */
export const isSuspendedCheckpoint = ({ key, value }: DataRecord): boolean =>
  isCheckpointKey(key) && value instanceof Uint8Array && textOf(value).includes('"held":"suspended"');

export class CheckpointKey extends FencedKey<Checkpoint> {
  constructor(store: Store, suffix: string) {
    super(store, suffix, CHECKPOINT);
  }
}
