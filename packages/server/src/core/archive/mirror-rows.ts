import { latin1, type Slot, withDatabaseNumber } from "../base/index.ts";
import type { Pins, Row } from "../storage/store/index.ts";
import type { MirrorView } from "./mirror-view.ts";
import type { StoreTask } from "./store-task.ts";
import { copyOfRow } from "./undo-log.ts";

/** A part of the changed keys ends at one of these limits. */
const PART_KEYS_MAX = 1_000;
const PART_BYTES: number = 4 * 1024 * 1024;

export interface KeyPlace {
  readonly database: number;
  readonly slot: Slot;
  readonly key: Uint8Array;
}

export type WithRow<Name> = Name & { readonly row: Row | undefined };

/**
 * Removes the last names, and returns their rows, the last one first. It reads the live keyspaces, which have most of
 * them in memory, so the mirror must not have advanced since it has pinned the view.
 */
export function* takeRows<Name extends KeyPlace>(view: MirrorView, names: Name[]): StoreTask<WithRow<Name>[]> {
  const part = names.slice(-PART_KEYS_MAX).map((name) => {
    const { shard, numbers } = view.ownerOf(name.slot);
    return { name, shard, slot: withDatabaseNumber(numbers[name.database] as number, name.slot) };
  });
  const missing = part.filter(({ name, shard, slot }) => shard.keyspace.get(slot, name.key, false) === undefined);
  const [pins, budget] = [[] as Pins[], { bytesLeft: PART_BYTES }];
  for (const shard of new Set(missing.reverse().map((one) => one.shard))) {
    const rows = missing.flatMap((one) => (one.shard === shard ? { slot: one.slot, key: latin1(one.name.key) } : []));
    if (budget.bytesLeft > 0) pins.push(yield* shard.fetch(rows, budget));
  }
  const taken: WithRow<Name>[] = [];
  let bytes = 0;
  for (const { name, shard, slot } of part.reverse()) {
    const cached = shard.keyspace.get(slot, name.key, false);
    const row =
      cached === undefined ? yield* view.row(name.database, name.slot, name.key) : cached && copyOfRow(cached);
    taken.push({ ...name, row: row ?? undefined });
    bytes += row?.payload.length ?? 0;
    if (bytes >= PART_BYTES) break;
  }
  for (const one of pins) one.release();
  names.length -= taken.length;
  return taken;
}
