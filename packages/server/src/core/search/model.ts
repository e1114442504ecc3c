/** The types in which the search language meets the index segments. Names and prefixes are latin1 strings. */

import type { JsonText } from "../json/index.ts";

export type FieldFlag =
  | "CASESENSITIVE"
  | "WITHSUFFIXTRIE"
  | "INDEXEMPTY"
  | "INDEXMISSING"
  | "SORTABLE"
  | "UNF"
  | "NOINDEX";

export interface Field {
  readonly type: "tag" | "numeric";
  /** The name of a hash's field, or a JSONPath. */
  readonly identifier: string;
  /** The name in queries. */
  readonly name: string;
  /** The character at which a tag field's values are split. Without one, each value is one tag. */
  readonly separator?: string | undefined;
  /** In an order that Redis accepts. UNF is listed also where SORTABLE implies it. */
  readonly flags?: readonly FieldFlag[];
}

export const hasFlag = (field: Field, flag: FieldFlag): boolean => field.flags?.includes(flag) === true;

/** The options of FT.CREATE that concern text. They are undefined unless the command has them. */
export interface TextOptions {
  /** In lower case. */
  readonly language?: string | undefined;
  readonly languageField?: string | undefined;
  readonly score?: number | undefined;
  /** With their case folded. */
  readonly stopWords?: readonly string[] | undefined;
  /** Those without a value, such as NOOFFSETS. */
  readonly flags?: readonly string[];
}

/** What an index covers. A field is numbered by its position. */
export interface Schema extends TextOptions {
  /** Schemas with the same id index the same keys in the same way. */
  readonly id: string;
  readonly keyType: "hash" | "json";
  /** A key is indexed if it starts with one of these. The empty prefix stands for all keys. */
  readonly prefixes: readonly string[];
  readonly fields: readonly Field[];
}

export interface IndexDefinition {
  readonly name: string;
  readonly schema: Schema;
  /** The arguments of an FT.CREATE that creates this index, starting with its name. */
  readonly args: readonly Uint8Array[];
}

export type HashEntry = readonly [name: Uint8Array, value: Uint8Array];

/** The value of a key. Its bytes are valid only during the call that gets it. A hash is empty if all its fields have expired. */
export type Document =
  | { readonly type: "hash"; readonly entries: readonly HashEntry[]; readonly isEmpty?: boolean }
  | { readonly type: "json"; readonly text: JsonText };

/** Receives what an index keeps of one document. It copies the bytes. */
export interface DocumentSink {
  /** A field may have any number of terms, also repeated or empty ones. A missing field of any type may have one. */
  term(field: number, bytes: Uint8Array, from: number, to: number): void;
  /** A field may have several numbers, none of which is NaN. The document is sorted by the first. */
  number(field: number, value: number): void;
  /** The bytes by which the document is sorted. It is called at most once for a field that is not numeric. */
  sortText(field: number, bytes: Uint8Array, from: number, to: number): void;
}

/** Selects the terms that start with `prefix` and for which `matches` is true. */
export interface TermPattern {
  readonly prefix: Uint8Array;
  /** It ends with a star, so it selects a term if it selects a beginning of that. */
  readonly isOpenEnded: boolean;
  matches(bytes: Uint8Array, from: number, to: number): boolean;
}

export interface NumericRange {
  readonly min: number;
  readonly max: number;
  readonly excludesMin: boolean;
  readonly excludesMax: boolean;
}

/**
 * A condition on documents. An "and" without children matches all documents, and such an "or" matches none. A compiled
 * query is at most QUERY_DEPTH_MAX levels deep.
 */
export type Query =
  | { readonly kind: "and" | "or"; readonly children: readonly Query[] }
  | { readonly kind: "not"; readonly child: Query }
  /** The field has one of the terms, or a term that one of the patterns selects. */
  | {
      readonly kind: "terms";
      readonly field: number;
      readonly terms: readonly Uint8Array[];
      readonly patterns: readonly TermPattern[];
    }
  /** One of the field's numbers is in the range. */
  | ({ readonly kind: "range"; readonly field: number } & NumericRange)
  | { readonly kind: "keys"; readonly keys: readonly Uint8Array[] };

/** An error of the client's command. Its message is the whole text of the reply. */
export class SearchError extends Error {
  override readonly name = "SearchError";
}
