/** Decides where the properties of a document's row come from, and builds such rows. */

import { assert, latin1, latin1Bytes } from "../base/index.ts";
import { stringAt } from "../json/index.ts";
import {
  type Field,
  foldedText,
  type Hit,
  hasFlag,
  JsonMark,
  parseNumber,
  type Schema,
  SearchError,
  shown,
  TERM_BYTES_MAX,
} from "../search/index.ts";
import { numberText, type Row, type Value } from "./values.ts";

/** A text from the index may have been cut, so the aggregation must be planned again with `readsTexts`. */
export class CutText extends Error {
  override readonly name = "CutText";
}

/** `mark` is a `JsonMark`. It is empty for other types, and in a hash. */
type Convert = (text: string, mark: string) => Value;

/** The index has a `measure` in its immutable view. A `stored` value needs a read of the key. */
export type Origin =
  | { readonly kind: "key" | "score" }
  /** The names and values of a hash, alternating. */
  | { readonly kind: "hash" }
  /** With `whole`, the stored value is read too, and completes a text that the index has cut. */
  | { readonly kind: "measure"; readonly name: string; readonly whole?: Field }
  | { readonly kind: "stored"; readonly identifier: string; readonly convert: Convert };

export interface Input {
  readonly position: number;
  readonly origin: Origin;
}

const asText = (text: string): Value => text;

function asNumber(text: string): Value {
  const number = parseNumber(text);
  return Number.isNaN(number) ? text : number;
}

/** A number stays a text if it would lose digits of an integer. So does a value of unknown type that would change at all. */
function asJsonScalar(text: string, mark: string): Value {
  const number = mark === JsonMark.string ? Number.NaN : parseNumber(text);
  const isFloat = mark === JsonMark.number && !/^-?\d+$/.test(text);
  return Number.isFinite(number) && (isFloat || numberText(number, true) === text) ? number : text;
}

/** Folding can shorten a text to a third after it has been cut. */
const mayBeCut = ({ length }: { readonly length: number }): boolean => length >= TERM_BYTES_MAX / 4;

/** Returns the text that the index would have, if it cut none. `stored` is the field's value as RETURN gives it. */
function completed(cut: string, stored: string, mark: string, field: Field, { keyType }: Schema): string {
  if (keyType === "hash") return hasFlag(field, "SORTABLE") && !hasFlag(field, "UNF") ? foldedText(stored) : stored;
  if (mark === JsonMark.string || stored.startsWith(cut)) return stored;
  // The value is an array, in which only nulls precede the indexed string.
  return latin1(stringAt(latin1Bytes(stored), stored.indexOf('"')));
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
  const isInIndex = (type === "numeric" || isText) && (isSortable || !hasFlag(field, "NOINDEX"));
  const isAsStored = keyType === "hash" && (type === "numeric" || !isSortable || hasFlag(field, "UNF"));
  if (isInIndex && (isAsStored || !isLoaded))
    return { kind: "measure", name, ...(isText && readsTexts && { whole: field }) };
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
  /** For each name under which the search returns a value, the functions that put it into a row. */
  readonly #stored: Map<string, ((row: Row, text: string) => void)[]> = new Map();
  /** The fields whose texts are completed, by their positions in the row. */
  readonly #completed: Map<number, Field> = new Map();
  readonly #schema: Schema;
  readonly #returned: string[] = [];

  constructor(inputs: readonly Input[], width: number, schema: Schema) {
    this.#width = width;
    this.#schema = schema;
    this.#hashPosition = inputs.find(({ origin }) => origin.kind === "hash")?.position;
    for (const { position, origin } of inputs) {
      assert(position < width, "an input lies within a document's row");
      if (origin.kind === "key") this.#keyPositions.push(position);
      else if (origin.kind === "score") {
        this.options.push("WITHSCORES");
        this.#valuePositions.unshift(position);
      } else if (origin.kind === "measure") {
        this.measures.push(origin.name);
        this.#valuePositions.push(position);
        if (origin.whole !== undefined) this.#complete(origin.whole, position);
      } else if (origin.kind === "stored") this.#read(origin.identifier, position, origin.convert);
    }
    const returned = this.#returned;
    this.hasContent = this.#hashPosition !== undefined || returned.length > 0;
    if (this.#hashPosition === undefined) this.options.push("RETURN", String(returned.length), ...returned);
  }

  /** `convert` also gets the value that the index has for the position, if any. */
  #read(identifier: string, position: number, convert: (text: string, mark: string, old: Row[0]) => Row[0]): void {
    const { fields, keyType } = this.#schema;
    const name = this.#hashPosition === undefined ? `@${position}` : identifier;
    for (const mark of keyType === "json" ? ["", ...Object.values(JsonMark)] : [""]) {
      const put = (row: Row, text: string): void => void (row[position] = convert(text, mark, row[position]));
      this.#stored.set(name + mark, [...(this.#stored.get(name + mark) ?? []), put]);
    }
    // RETURN prefers the names of fields, and one field's name may be another's identifier.
    this.#returned.push(fields.find((field) => field.identifier === identifier)?.name ?? identifier, "AS", name);
  }

  #complete(field: Field, position: number): void {
    this.#completed.set(position, field);
    this.#read(field.identifier, position, (text, mark, cut) =>
      typeof cut === "string" && mayBeCut(cut) ? completed(cut, text, mark, field, this.#schema) : cut,
    );
  }

  /** `content` has the names and values that the search has returned, alternating. Throws `CutText`. */
  rowOf({ key, values = [] }: Hit, content: readonly Uint8Array[]): Row {
    const row: Row = new Array<Value | undefined>(this.#width);
    for (const position of this.#keyPositions) row[position] = latin1(key);
    for (let at = 0; at < this.#valuePositions.length; at += 1) {
      const value = values[at];
      const position = this.#valuePositions[at] as number;
      if (typeof value === "object" && mayBeCut(value)) this.#checkCompletion(position, value, content);
      row[position] = typeof value === "object" ? latin1(value) : value;
    }
    if (content.length === 0) return row;
    const texts = content.map((bytes) => latin1(bytes));
    for (let at = 0; at < texts.length; at += 2)
      for (const put of this.#stored.get(texts[at] as string) ?? []) put(row, texts[at + 1] as string);
    if (this.#hashPosition !== undefined) row[this.#hashPosition] = texts;
    return row;
  }

  /** RETURN gives only a path's first match. If that is null, the index has a later one, which cannot be completed. */
  #checkCompletion(position: number, cut: Uint8Array, content: readonly Uint8Array[]): void {
    const field = this.#completed.get(position);
    if (field === undefined) throw new CutText();
    if (this.#schema.keyType === "hash" || cut.length < TERM_BYTES_MAX) return;
    const names = [`@${position}`, `@${position}${JsonMark.string}`];
    if (!content.some((bytes, at) => at % 2 === 0 && names.includes(latin1(bytes))))
      throw new SearchError(
        `ERR the field \`${shown(field.name)}\` has a text of more than ${TERM_BYTES_MAX} bytes after a null; LOAD the path of that text instead`,
      );
  }
}
