/** Decides where the properties of a document's row come from, and builds such rows. */

import { assert, latin1 } from "../base/index.ts";
import { type Field, type Hit, hasFlag, parseNumber, type Schema, TERM_BYTES_MAX } from "../search/index.ts";
import type { Row, Value } from "./values.ts";

/** A text from the index may have been cut, so the aggregation must be planned again with `readsTexts`. */
export class CutText extends Error {
  override readonly name = "CutText";
}

/** The index has a `measure` in its immutable view. A `stored` value needs a read of the key, which a write can disturb. */
export type Origin =
  | { readonly kind: "key" | "score" }
  /** The names and values of a hash, alternating. */
  | { readonly kind: "hash" }
  | { readonly kind: "measure"; readonly name: string }
  | { readonly kind: "stored"; readonly identifier: string; readonly convert: (text: string) => Value };

export interface Input {
  readonly position: number;
  readonly origin: Origin;
}

const asText = (text: string): Value => text;

function asNumber(text: string): Value {
  const number = parseNumber(text);
  return Number.isNaN(number) ? text : number;
}

/** A search does not tell the type of a JSON value. A text counts as a number if nothing is lost by that. */
function asJsonScalar(text: string): Value {
  const number = parseNumber(text);
  return Number.isFinite(number) && String(number) === text ? number : text;
}

export const storedOrigin = (identifier: string, { keyType }: Schema): Origin => ({
  kind: "stored",
  identifier,
  convert: keyType === "json" ? asJsonScalar : asText,
});

/**
 * As in Redis, LOAD gives the stored value. Without it, a field has the value by which the index sorts: the first one of
 * a JSON array, and in lower case if the field is SORTABLE without UNF.
 */
export function fieldOrigin(field: Field, { keyType }: Schema, isLoaded: boolean, readsTexts: boolean): Origin {
  const { type, name, identifier } = field;
  const isSortable = hasFlag(field, "SORTABLE");
  const isText = type === "tag" || type === "text";
  const isInIndex = (type === "numeric" || (isText && !readsTexts)) && (isSortable || !hasFlag(field, "NOINDEX"));
  const isAsStored = keyType === "hash" && (type === "numeric" || !isSortable || hasFlag(field, "UNF"));
  if (isInIndex && (isAsStored || !isLoaded)) return { kind: "measure", name };
  return { kind: "stored", identifier, convert: type === "numeric" ? asNumber : asText };
}

/** What a search must return for the inputs. */
export class Source {
  /** As in `SearchRequest`. */
  readonly measures: string[] = [];
  /** The options of FT.SEARCH that select the score and the stored values. */
  readonly options: string[] = [];
  readonly hasContent: boolean;
  readonly #width: number;
  /** For each of a hit's values, its position in the row. */
  readonly #valuePositions: number[] = [];
  readonly #keyPositions: number[] = [];
  readonly #hashPosition: number | undefined;
  /** By the name under which the search returns the value. */
  readonly #stored: Map<string, { position: number; convert: (text: string) => Value }[]> = new Map();

  constructor(inputs: readonly Input[], width: number, { fields }: Schema) {
    this.#width = width;
    this.#hashPosition = inputs.find(({ origin }) => origin.kind === "hash")?.position;
    const returned: string[] = [];
    for (const { position, origin } of inputs) {
      assert(position < width, "an input lies within a document's row");
      if (origin.kind === "key") this.#keyPositions.push(position);
      else if (origin.kind === "score") {
        this.options.push("WITHSCORES");
        this.#valuePositions.unshift(position);
      } else if (origin.kind === "measure") {
        this.measures.push(origin.name);
        this.#valuePositions.push(position);
      } else if (origin.kind === "stored") {
        const { identifier, convert } = origin;
        const name = this.#hashPosition === undefined ? `@${position}` : identifier;
        this.#stored.set(name, [...(this.#stored.get(name) ?? []), { position, convert }]);
        // RETURN prefers the names of fields, and one field's name may be another's identifier.
        returned.push(fields.find((field) => field.identifier === identifier)?.name ?? identifier, "AS", name);
      }
    }
    this.hasContent = this.#hashPosition !== undefined || returned.length > 0;
    if (this.#hashPosition === undefined) this.options.push("RETURN", String(returned.length), ...returned);
  }

  /** `content` has the names and values that the search has returned, alternating. Throws `CutText`. */
  rowOf({ key, values = [] }: Hit, content: readonly Uint8Array[]): Row {
    const row: Row = new Array<Value | undefined>(this.#width);
    for (const position of this.#keyPositions) row[position] = latin1(key);
    for (let at = 0; at < this.#valuePositions.length; at += 1) {
      const value = values[at];
      // Folding can shorten a text to a third after it has been cut.
      if (typeof value === "object" && value.length >= TERM_BYTES_MAX / 4) throw new CutText();
      row[this.#valuePositions[at] as number] = typeof value === "object" ? latin1(value) : value;
    }
    if (content.length === 0) return row;
    const texts = content.map((bytes) => latin1(bytes));
    for (let at = 0; at < texts.length; at += 2)
      for (const { position, convert } of this.#stored.get(texts[at] as string) ?? [])
        row[position] = convert(texts[at + 1] as string);
    if (this.#hashPosition !== undefined) row[this.#hashPosition] = texts;
    return row;
  }
}
