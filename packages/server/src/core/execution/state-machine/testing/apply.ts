import type { Entry } from "../../../raft/index.ts";
import type { Keyspace, Pins, RowToFetch } from "../../../storage/store/index.ts";
import type { ReplySink, StateMachine } from "../types.ts";

/** Applies an entry as a replica does: missing rows are fetched, and stay pinned until the entry is complete. */
export function applyEntry(
  machine: StateMachine,
  keyspace: Keyspace,
  entry: Entry,
  replies: ReplySink | undefined,
  fetch: (rows: readonly RowToFetch[]) => Pins,
): void {
  const pins: Pins[] = [];
  for (;;) {
    const missing = machine.apply(entry, replies);
    keyspace.setAppliedIndex(machine.applied.index);
    if (missing === undefined) break;
    pins.push(fetch(missing));
  }
  for (const each of pins) each.release();
}
