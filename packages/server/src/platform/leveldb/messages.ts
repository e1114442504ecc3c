import type { ErrorCode } from "../../core/base/index.ts";
import type { Corruption, FullCompactionAction, FullCompactionStatus, KeyBounds } from "../../core/env/index.ts";

/** A request to the engine's thread. A snapshot is identified by the id of the request that created it. */
export type Request = { readonly id: number } & (
  | { readonly kind: "getMany"; readonly count: number; readonly keys: Uint8Array; readonly bytesMax: number }
  /** A blocking read of one key. `keys` has the same form as in `getMany`. */
  | { readonly kind: "getNow"; readonly keys: Uint8Array }
  | {
      readonly kind: "range";
      readonly from: Uint8Array;
      readonly to: Uint8Array;
      readonly rowsMax: number;
      readonly bytesMax: number;
      readonly values: boolean;
      readonly heads?: boolean;
      /** 0 reads the current state. */
      readonly snapshot: number;
    }
  /** `keys` has both bounds of each of `count` ranges, in the same form. */
  | { readonly kind: "rangeSizes"; readonly count: number; readonly keys: Uint8Array }
  | { readonly kind: "snapshot" }
  | { readonly kind: "release"; readonly snapshot: number }
  /** Some rows of the batch with this number. They have no effect before its `write`. */
  | { readonly kind: "piece"; readonly batch: number; readonly bytes: Uint8Array }
  | { readonly kind: "write"; readonly batch: number; readonly last: Uint8Array; readonly rows: number }
  /** Like `write`, for sorted rows that may become a table of their own. */
  | { readonly kind: "ingest"; readonly batch: number; readonly rows: number }
  | { readonly kind: "discard"; readonly batch: number }
  | { readonly kind: "countTables"; readonly range: KeyBounds }
  /** Drops some of the tables in the range. */
  | { readonly kind: "dropTables"; readonly range: KeyBounds }
  | { readonly kind: "writeMemtable" }
  | { readonly kind: "resume" }
  | { readonly kind: "setCompression"; readonly on: boolean }
  | { readonly kind: "fullCompaction"; readonly action: FullCompactionAction }
  | { readonly kind: "close" }
);

interface Failure {
  readonly code: ErrorCode;
  readonly detail: string;
}

/** A reply from the engine's thread, or a notification (see `EngineWatcher`). */
export type Reply =
  | { readonly kind: "read"; readonly id: number; readonly bytes: Uint8Array }
  /** The reply to `getNow`, which goes to the caller that waits for it instead of to `LevelEngine.onReply`. */
  | { readonly kind: "readNow"; readonly id: number; readonly bytes: Uint8Array }
  | { readonly kind: "written"; readonly id: number; readonly log: number }
  /** The reply to `countTables` and `dropTables`: the number of tables that are still in the range. */
  | { readonly kind: "tables"; readonly id: number; readonly count: number }
  /** The reply to `writeMemtable` and `close`. With id 0 it says that the database is open. */
  | { readonly kind: "done"; readonly id: number; readonly lost?: string }
  | { readonly kind: "fullCompaction"; readonly id: number; readonly status: FullCompactionStatus }
  | { readonly kind: "failed"; readonly id: number; readonly failure: Failure }
  /** A notification: all logs up to and including `log` are in SSTables. */
  | { readonly kind: "inTables"; readonly log: number }
  /** A notification: `Engine.overlapsReads` has changed. */
  | { readonly kind: "overlapsReads"; readonly on: boolean }
  | { readonly kind: "corruptions"; readonly corruptions: readonly Corruption[] };
