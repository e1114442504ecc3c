import type { CurrentMap } from "../../replication/cluster/index.ts";
import type { Coordinator } from "../../replication/coordinator/index.ts";
import type { MoveState } from "./model.ts";

interface MoveTimerDependencies {
  readonly map: CurrentMap;
  readonly coordinator: Pick<Coordinator, "counts" | "transfer">;
  leadsCoordinator(): boolean;
}

/** Measures whether resharding makes progress, if this node is the coordinator. */
export class MoveTimer {
  readonly #deps: MoveTimerDependencies;
  /** The counts when progress was last seen, and the time from which more is expected. Undefined if no slots move. */
  #seen: { readonly bytes: number; readonly cleanedRows: number; readonly dueMs: number } | undefined;
  /** The counts at the last handover of slots. */
  #atHandover = { slots: 0, failures: 0 };
  #stalledMs = 0;

  constructor(deps: MoveTimerDependencies) {
    this.#deps = deps;
  }

  tick(nowMs: number): void {
    const { map, coordinator } = this.#deps;
    const { reshard } = map.current;
    if (reshard === undefined || !this.#deps.leadsCoordinator()) {
      this.#seen = undefined;
      return;
    }
    const { counts, transfer } = coordinator;
    const cleanedRows = transfer?.from === undefined ? (transfer?.rows ?? 0) : 0;
    const seen = this.#seen;
    const isHandedOver = seen === undefined || counts.movedSlots !== this.#atHandover.slots;
    if (isHandedOver) this.#atHandover = { slots: counts.movedSlots, failures: counts.failedTransfers };
    if (isHandedOver || counts.movedBytes !== seen.bytes || cleanedRows !== seen.cleanedRows) {
      // The pause that the rate limit demands is not a stall.
      const pauseMs = (1_000 * (counts.movedBytes - (seen?.bytes ?? counts.movedBytes))) / reshard.bytesPerSecond;
      this.#seen = { bytes: counts.movedBytes, cleanedRows, dueMs: nowMs + pauseMs };
    }
    this.#stalledMs = Math.max(0, nowMs - (this.#seen?.dueMs ?? nowMs));
  }

  get state(): MoveState | undefined {
    if (this.#seen === undefined) return undefined;
    const { counts, transfer } = this.#deps.coordinator;
    return {
      transfer: transfer && {
        ...transfer.range,
        source: transfer.from,
        destination: transfer.to,
        bytes: transfer.bytes,
      },
      stalledMs: this.#stalledMs,
      failures: counts.failedTransfers - this.#atHandover.failures,
    };
  }
}
