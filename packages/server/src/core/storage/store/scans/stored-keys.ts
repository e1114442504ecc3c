/** The parts of a key scan that read rows in the engine. */
import { latin1Part, type PrefixId, SCAN_STEP_BYTES, type Slot } from "../../../base/index.ts";
import type { RangeOptions, RangeResult } from "../../../env/index.ts";
import {
  expiryOfHead,
  KEY_HEADER_BYTES,
  keySlot,
  PAGE_SLOT_OFFSET,
  RowClass,
  type RowCodec,
  rowKey,
} from "../engine-format.ts";
import { KEY_SCAN_ENGINE_STEPS_MAX } from "../limits.ts";
import { successor } from "../range-reader.ts";
import type { RowKind } from "../row.ts";
import type { KeyCursor, KeyRange, ScannedKey } from "../types.ts";
import type { Unflushed } from "./memory-keys.ts";
import { comparePositions, FoundKey, NOT_A_KEY, startsWith } from "./scanned-key.ts";

/** The memory of a `FoundKey` and its string, apart from the characters. */
const KEY_OVERHEAD_BYTES = 112;

/** Returns the engine's read for a range. Without `withRows`, no value leaves the engine's thread. */
export function engineReadOf(prefix: PrefixId, range: KeyRange): RangeOptions {
  const { after, toSlot, keysMax, withExpiries, valueBytesMax, keyPrefix = "" } = range;
  const keyOf = (slot: number, key: string): Uint8Array =>
    range.ofPages === true
      ? rowKey(prefix, (slot + PAGE_SLOT_OFFSET) as Slot, RowClass.page, key)
      : rowKey(prefix, slot as Slot, RowClass.primary, key);
  const isAtStart = after.key === undefined || after.key < keyPrefix;
  return {
    from: isAtStart ? keyOf(after.slot, keyPrefix) : successor(keyOf(after.slot, after.key as string)),
    to: endOfPrefix(keyOf(toSlot, keyPrefix)),
    rowsMax: keysMax,
    bytesMax: valueBytesMax ?? SCAN_STEP_BYTES,
    values: withExpiries || valueBytesMax !== undefined,
    heads: withExpiries && range.withRows !== true,
    ...(range.passesTombstones !== true && { stepsMax: KEY_SCAN_ENGINE_STEPS_MAX }),
  };
}

/** Returns the least engine key that is greater than all that start with these bytes. */
function endOfPrefix(start: Uint8Array): Uint8Array {
  const end = start.slice(0, start.findLastIndex((byte) => byte < 0xff) + 1);
  end[end.length - 1] = (end.at(-1) as number) + 1;
  return end;
}

const nameOf = (key: Uint8Array): string => latin1Part(key, KEY_HEADER_BYTES, key.length);

/** The result of a merge. `upTo` is undefined if it covers the whole range. */
export interface MergedKeys {
  readonly keys: readonly ScannedKey[];
  readonly upTo: KeyCursor | undefined;
  /** A row that is corrupt, and that no unflushed row replaces. The result is then not valid. */
  readonly corrupt?: ScannedKey;
}

/** The keys that one read has found in the engine. They can serve several steps of a scan. */
export class StoredKeys {
  /** A corrupt row has the expiry NOT_A_KEY. */
  readonly #keys: ScannedKey[] = [];
  readonly #range: Pick<KeyRange, "after" | "toSlot" | "withExpiries">;
  /** The last position that was read, or undefined if that is the end of the range. */
  readonly #upTo: KeyCursor | undefined;
  readonly bytes: number = 0;

  constructor(codec: RowCodec, range: KeyRange, { rows, complete, yieldedAfter }: RangeResult) {
    const { after, toSlot, withExpiries, withRows, accepts, wantedPrefix = "" } = range;
    this.#range = { after, toSlot, withExpiries };
    for (const [key, value] of rows) {
      if (!startsWith(key, KEY_HEADER_BYTES, key.length, wantedPrefix)) continue;
      const name = nameOf(key);
      if (accepts?.(name) === false) continue;
      const slot = keySlot(key);
      this.bytes += name.length + KEY_OVERHEAD_BYTES;
      if (!withExpiries) this.#keys.push(new FoundKey(slot, name, 0));
      else if (withRows === true) {
        const row = codec.readRow(key, value);
        this.#keys.push(new FoundKey(slot, name, row?.expiresAtMs ?? NOT_A_KEY, row?.kind, row));
      } else this.#keys.push(new FoundKey(slot, name, expiryOfHead(value) ?? NOT_A_KEY, value[0] as RowKind));
    }
    const last = complete ? undefined : (yieldedAfter ?? rows.at(-1)?.[0]);
    this.#upTo = last && { slot: keySlot(last), key: nameOf(last) };
  }

  get count(): number {
    return this.#keys.length;
  }

  /** Whether the position lies in the part that was read, or at its end. */
  reaches(position: KeyCursor): boolean {
    if (comparePositions(position, this.#range.after) < 0) return false;
    return this.#upTo === undefined ? position.slot <= this.#range.toSlot : comparePositions(position, this.#upTo) <= 0;
  }

  /** Whether these keys include all that the engine would return for the range. */
  covers({ after, toSlot, keysMax, withExpiries }: KeyRange): boolean {
    if (!this.reaches(after) || (withExpiries && !this.#range.withExpiries)) return false;
    const reachesEnd = this.#upTo === undefined ? toSlot <= this.#range.toSlot : toSlot < this.#upTo.slot;
    return reachesEnd || this.#indexAfter(after) + keysMax < this.#keys.length;
  }

  #indexAfter(position: KeyCursor): number {
    let low = 0;
    for (let high = this.#keys.length; low < high; ) {
      const middle = (low + high) >>> 1;
      if (comparePositions(this.#keys[middle] as ScannedKey, position) <= 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Merges up to `keysMax` keys of the range with the unflushed rows, which replace them. */
  mergeWith({ keys: newer, last }: Unflushed, { after, toSlot, keysMax }: KeyRange): MergedKeys {
    const stored = this.#keys;
    let at = this.#indexAfter(after);
    const hasMore = (stored[at + keysMax]?.slot ?? Number.POSITIVE_INFINITY) <= toSlot;
    let upTo = hasMore ? stored[at + keysMax - 1] : this.#upTo;
    if (upTo !== undefined && upTo.slot > toSlot) upTo = undefined;
    if (last !== undefined && (upTo === undefined || comparePositions(last, upTo) < 0)) upTo = last;
    const end = this.#indexAfter(upTo ?? { slot: (toSlot + 1) as Slot, key: undefined });
    const keys: ScannedKey[] = [];
    for (let next = 0; ; ) {
      const old = at < end ? stored[at] : undefined;
      const own = newer[next];
      const order = own === undefined ? 1 : old === undefined ? -1 : comparePositions(own, old);
      if (own !== undefined && order <= 0) {
        if (old === undefined && upTo !== undefined && comparePositions(own, upTo) > 0) break;
        if (own.expiresAtMs !== NOT_A_KEY) keys.push(own);
        next += 1;
      } else if (old === undefined) break;
      else if (old.expiresAtMs === NOT_A_KEY) return { keys, upTo, corrupt: old };
      else keys.push(old);
      if (order >= 0) at += 1;
    }
    return { keys, upTo: upTo && { slot: upTo.slot, key: upTo.key } };
  }
}
