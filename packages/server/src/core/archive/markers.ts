import {
  databaseOf,
  databaseSetOf,
  databasesIn,
  EVERY_DATABASE,
  type GroupId,
  hasMultiSlotFlag,
  type Lsn,
  NO_DATABASES,
} from "../base/index.ts";
import {
  type BatchId,
  type ChangedDatabases,
  compareBatchIds,
  NO_BATCH,
  Opcode,
} from "../execution/state-machine/index.ts";
import type { Entry } from "../raft/index.ts";
import { decisionOf, type LoggedOperation, OperationReader } from "./operation-reader.ts";
import type { LogRun, Marker } from "./types.ts";

/**
 * Finds flushes and swaps in the logs. Those of a cross-shard batch are named by its commit record. That covers all
 * transactions and scripts, because a shard escalates them if they flush or swap.
 */
export class MarkerFinder {
  readonly #readers: Map<GroupId, OperationReader> = new Map();
  /** The coordinator may log the same commit record more than once. */
  #last: { readonly batch: BatchId; readonly lsn: Lsn } = { batch: NO_BATCH, lsn: 0 };

  /** Each group's runs must be given in order. A run may be repeated. */
  find({ group, entries, timesMs }: LogRun): Marker[] {
    const reader =
      this.#readers.get(group) ?? new OperationReader(group, [Opcode.decide, Opcode.clearKeys, Opcode.swap]);
    this.#readers.set(group, reader);
    const markers: Marker[] = [];
    for (const [at, entry] of entries.entries()) {
      for (const operation of reader.read(entry)) {
        const changed = this.#changedBy(operation, entry);
        if (changed !== undefined)
          markers.push({ ...commandOf(changed), timeMs: timesMs[at] as number, group, lsn: operation.lsn });
      }
    }
    return markers;
  }

  #changedBy(operation: LoggedOperation, entry: Entry): ChangedDatabases | undefined {
    const { opcode, slot, args, lsn } = operation;
    if (opcode === Opcode.swap) return { cleared: NO_DATABASES, swapped: databaseSetOf([...(args[0] as Uint8Array)]) };
    if (opcode === Opcode.clearKeys)
      return {
        cleared: hasMultiSlotFlag(slot) ? databaseSetOf([databaseOf(slot)]) : EVERY_DATABASE,
        swapped: NO_DATABASES,
      };
    const decision = decisionOf(operation, entry);
    if (decision?.databases === undefined) return undefined;
    if (compareBatchIds(decision.batch, this.#last.batch) === 0 && lsn > this.#last.lsn) return undefined;
    this.#last = { batch: decision.batch, lsn };
    return decision.databases;
  }
}

/** A transaction or script with several such commands gets the name of the most destructive one. */
function commandOf({ cleared, swapped }: ChangedDatabases): Pick<Marker, "command" | "databases"> {
  if (cleared === NO_DATABASES) return { command: "SWAPDB", databases: databasesIn(swapped) };
  if (cleared === EVERY_DATABASE) return { command: "FLUSHALL", databases: [] };
  return { command: "FLUSHDB", databases: databasesIn(cleared) };
}
