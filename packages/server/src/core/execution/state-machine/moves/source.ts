import type { RowToFetch } from "../../../storage/store/index.ts";
import type { Handover } from "./export-format.ts";
import type { TransferStep } from "./format.ts";
import type { SlotOwnership } from "./ownership.ts";
import type { Seal } from "./seal.ts";

/** What a shard's leader needs of the state to export slots. */
export interface SlotSource {
  readonly ownership: SlotOwnership;
  readonly seal: Pick<Seal, "state">;
  /** The shard has no slots, no rows of other slots, and no part in a cross-shard batch. */
  readonly isEmpty: boolean;
  /** The physical number of each logical database. */
  readonly databaseNumbers: readonly number[];
  /** The items in the garbage collection queues. A handover reads them all. */
  readonly gcItemCount: number;
  /**
   * Describes everything of the range other than its rows. The range must be locked. If rows are not in memory, the
   * result lists them instead.
   */
  handoverOf(step: TransferStep): Handover | RowToFetch[];
}
