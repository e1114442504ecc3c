import { latin1Bytes, type Slot, setCounterSource } from "../../../base/index.ts";
import { HAS_WRAPPED } from "../../../storage/btree/head-row.ts";
import { type Keyspace, newRow, type Row } from "../../../storage/store/index.ts";

export const COUNTER_MAX: number = 2 ** 32 - 1;

export type HeadChange = (head: DataView) => void;

export const nextPage =
  (number: number, hasWrapped = false): HeadChange =>
  (head) => {
    head.setUint32(9, number, true);
    if (hasWrapped) head.setUint8(0, head.getUint8(0) | HAS_WRAPPED);
  };

export const nextStreamNumber =
  (number: number): HeadChange =>
  (head) =>
    head.setUint32(head.byteLength - 4, number, true);

/** Changes a counter in a head row, as billions of commands would. The row must be in memory. */
export function changeHead(rows: Pick<Keyspace, "get" | "put">, slot: Slot, key: string, change: HeadChange): void {
  const row = rows.get(slot, latin1Bytes(key), false) as Row;
  const payload = row.payload.slice();
  change(new DataView(payload.buffer));
  rows.put(slot, latin1Bytes(key), newRow(row.kind, row.expiresAtMs, row.version, payload));
}

/** During `run`, pages have this many numbers before they wrap around, and groups and consumers have three. */
export function withShortLaps<Result>(pages: number, run: () => Result): Result {
  const starts: Record<string, number> = { "page number": COUNTER_MAX - pages, "consumer number": COUNTER_MAX - 3 };
  setCounterSource((name) => starts[name] ?? 0);
  try {
    return run();
  } finally {
    setCounterSource(undefined);
  }
}
