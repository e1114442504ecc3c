import { concatBytes, KEY_BYTES_MAX, type Slot, withMultiSlotFlag } from "../../../../base/index.ts";
import { CommandAborted } from "../../../../storage/btree/index.ts";
import { type Row, RowKind } from "../../../../storage/store/index.ts";
import { readString } from "../../machinery/runtime/string-pages.ts";
import type { CommandContext } from "../../types.ts";
import { chargeOrAbort } from "../collections/budget.ts";
import { Hash } from "../hashes/hash-slow-path.ts";
import { isStringOrMissing } from "../strings/string-row.ts";

const STAR = 0x2a;
const HASH_SIGN = 0x23;
const DASH = 0x2d;
const GREATER = 0x3e;

/** The work of building a key and finding its slot, in addition to that of the key's bytes. */
const KEY_WORK_BYTES = 512;

/** A pattern of BY or GET that names keys: `prefix*suffix` for a string, or `prefix*suffix->field` for a hash field. */
export interface KeyPattern {
  readonly prefix: Uint8Array;
  readonly suffix: Uint8Array;
  readonly field: Uint8Array | undefined;
}

/** `#` stands for the element itself, and any other pattern without a `*` for no value. */
export type Pattern = KeyPattern | "element" | "nothing";

export function parsePattern(text: Uint8Array): Pattern {
  const star = text.indexOf(STAR);
  if (star < 0) return text.length === 1 && text[0] === HASH_SIGN ? "element" : "nothing";
  const [prefix, rest] = [text.subarray(0, star), text.subarray(star + 1)];
  let arrow = rest.indexOf(DASH);
  while (arrow >= 0 && rest[arrow + 1] !== GREATER) arrow = rest.indexOf(DASH, arrow + 1);
  if (arrow < 0 || arrow + 2 === rest.length) return { prefix, suffix: rest, field: undefined };
  return { prefix, suffix: rest.subarray(0, arrow), field: rest.subarray(arrow + 2) };
}

/**
 * Reads the values that patterns name. A value that is not in memory counts as missing for the time being, so that the
 * command goes on and all such values are fetched together. The caller must check `hasMissed` before it uses any.
 */
export class PatternReader {
  hasMissed = false;
  readonly #context: CommandContext;
  readonly #slot: Slot;

  constructor(context: CommandContext, slot: Slot) {
    this.#context = context;
    this.#slot = withMultiSlotFlag(slot);
  }

  /** Returns undefined if the key or field does not exist, or if the key has another type. */
  valueFor(pattern: Pattern, element: Uint8Array): Uint8Array | undefined {
    if (typeof pattern === "string") return pattern === "element" ? element : undefined;
    const { prefix, suffix, field } = pattern;
    const keyBytes = prefix.length + element.length + suffix.length;
    if (keyBytes > KEY_BYTES_MAX) return undefined;
    chargeOrAbort(this.#context, KEY_WORK_BYTES + 4 * (keyBytes + (field?.length ?? 0)));
    const key = concatBytes([prefix, element, suffix]);
    const row = this.#context.get(this.#slot, key);
    if (row === undefined) return this.#miss();
    if (row === null) return undefined;
    if (field !== undefined) return row.kind === RowKind.hash ? this.#fieldOf(key, row, field) : undefined;
    return isStringOrMissing(row) ? (readString(this.#context, this.#slot, key, row) ?? this.#miss()) : undefined;
  }

  #fieldOf(key: Uint8Array, row: Row, field: Uint8Array): Uint8Array | undefined {
    try {
      const hash = new Hash(this.#context, this.#slot, key, row);
      return hash.hasField(field) ? hash.fieldValue : undefined;
    } catch (error) {
      if (error instanceof CommandAborted) return this.#miss();
      throw error;
    }
  }

  #miss(): undefined {
    this.hasMissed = true;
    return undefined;
  }
}
