import { type Key, textOf } from "./arguments.ts";
import { type JsonValue, parseExactly, stringifyExactly } from "./exact-json.ts";
import { OptionNames } from "./options.ts";
import type { RespValue } from "./protocol/index.ts";
import type { CallOptions, Requests } from "./requests.ts";

/** A JSONPath, such as `$` for the whole document or `$.items[*].price`. */
export type JsonPath = `$${string}`;

export type JsonType = "null" | "boolean" | "integer" | "number" | "string" | "array" | "object";

/** One result for each value that a path matches. It is null for a value whose type does not suit the call. */
export type JsonResults<T> = (T | null)[];

/** Options of `JsonDocuments.set` and `setText`. */
export interface JsonSetOptions extends CallOptions {
  /** Writes only if the path matches nothing (NX), or only if it matches something (XX). */
  readonly onlyIf?: "absent" | "present" | undefined;
}

const SET_OPTIONS = new OptionNames<JsonSetOptions>("JsonSetOptions", { onlyIf: true, timeoutMs: true, signal: true });

type Decode<T> = (reply: RespValue) => T;
type PathCommand = readonly [name: string, key: Key, path: JsonPath, ...args: string[]];

const CONDITIONS = { absent: "NX", present: "XX" } as const;

const parsed = <T>(reply: RespValue): T => parseExactly(textOf(reply)) as T;
const orNull =
  <T>(decode: Decode<T>): Decode<T | null> =>
  (reply) =>
    reply === null ? null : decode(reply);
const each =
  <T>(decode: Decode<T>): Decode<T[]> =>
  (reply) =>
    ((reply ?? []) as readonly RespValue[]).map(decode);
const integers = each(orNull(Number));
const booleans = each(orNull((reply) => reply === 1));
const types = each((reply) => textOf(reply) as JsonType);

/**
 * The calls for JSON documents: `client.json`. They have the guarantees and errors of the client's other calls, and do
 * not use its codec. Writes keep the key's TTL.
 *
 * Values are encoded as by `JSON.stringify`, except that a bigint of up to 64 bits is stored exactly. An integer is read
 * as a bigint if a number would lose precision. Results are not validated against their type parameter.
 *
 * A call throws synchronously if its path does not begin with `$`, or if a value cannot be stored, such as NaN. It fails
 * with `Refused` if the key holds another type. The calls that return `JsonResults` also do so for a missing key.
 *
 * @example
 * ```ts
 * await client.json.set("user:7", "$", { name: "Ada", visits: 0 });
 * await client.json.increment("user:7", "$.visits"); // [1]
 * await client.json.get("user:7"); // { name: "Ada", visits: 1 }
 * ```
 */
export class JsonDocuments {
  readonly #requests: Requests;

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  /** Returns a whole document, or null if the key does not exist (JSON.GET). */
  get<T = JsonValue>(key: Key, options?: CallOptions): Promise<T | null> {
    return this.#requests.run({ key, args: ["JSON.GET", key], writes: false }, orNull(parsed<T>), options);
  }

  /** Like `get`, but returns the text. Unlike JavaScript values, it keeps `1.0` and the order of numeric names. */
  getText(key: Key, options?: CallOptions): Promise<string | null> {
    return this.#requests.run({ key, args: ["JSON.GET", key], writes: false }, orNull(textOf), options);
  }

  /**
   * Like `get` for keys in any shards, which are read concurrently and independently.
   *
   * @throws `PartialFailure` if any read fails. The error holds the other results.
   */
  getMany<T = JsonValue>(keys: Iterable<Key>, options?: CallOptions): Promise<(T | null)[]> {
    return this.#requests.runForEach([...keys], (key) => this.get<T>(key, options), options);
  }

  /** Returns the values that a path matches, or null if the key does not exist (JSON.GET). */
  query<T = JsonValue>(key: Key, path: JsonPath, options?: CallOptions): Promise<T[] | null> {
    return this.#read(["JSON.GET", key, path], orNull(parsed<T[]>), options);
  }

  /**
   * Replaces the values that a path matches, or adds a member to an object, and returns whether it wrote (JSON.SET).
   * Only the path `$` creates a document.
   */
  set(key: Key, path: JsonPath, value: unknown, options?: JsonSetOptions): Promise<boolean> {
    return this.setText(key, path, stringifyExactly(value), options);
  }

  /** Like `set`, for a value that is already JSON text. */
  setText(key: Key, path: JsonPath, text: string, options?: JsonSetOptions): Promise<boolean> {
    const condition = options?.onlyIf === undefined ? [] : [CONDITIONS[options.onlyIf]];
    return this.#write(["JSON.SET", key, path, text, ...condition], (reply) => reply === "OK", options, SET_OPTIONS);
  }

  /** Applies a merge patch (RFC 7396), in which null deletes a member (JSON.MERGE). */
  merge(key: Key, path: JsonPath, patch: unknown, options?: CallOptions): Promise<void> {
    return this.#write(["JSON.MERGE", key, path, stringifyExactly(patch)], () => {}, options);
  }

  /** Deletes values and returns their number (JSON.DEL). If that removes or empties the root, the key is deleted. */
  delete(key: Key, path: JsonPath, options?: CallOptions): Promise<number> {
    return this.#write(["JSON.DEL", key, path], Number, options);
  }

  /** Empties arrays and objects, sets numbers to 0, and returns how many values it cleared (JSON.CLEAR). */
  clear(key: Key, path: JsonPath, options?: CallOptions): Promise<number> {
    return this.#write(["JSON.CLEAR", key, path], Number, options);
  }

  /** Returns the type of each match (JSON.TYPE). A missing key has no matches. */
  type(key: Key, path: JsonPath, options?: CallOptions): Promise<JsonType[]> {
    return this.#read(["JSON.TYPE", key, path], types, options);
  }

  /** Adds `by` (default 1, may be negative) to numbers, and returns the new values (JSON.NUMINCRBY). */
  increment(
    key: Key,
    path: JsonPath,
    by: number | bigint = 1,
    options?: CallOptions,
  ): Promise<JsonResults<number | bigint>> {
    return this.#write(
      ["JSON.NUMINCRBY", key, path, stringifyExactly(by)],
      parsed<JsonResults<number | bigint>>,
      options,
    );
  }

  /** Negates booleans, and returns the new values (JSON.TOGGLE). */
  toggle(key: Key, path: JsonPath, options?: CallOptions): Promise<JsonResults<boolean>> {
    return this.#write(["JSON.TOGGLE", key, path], booleans, options);
  }

  /** Appends to strings, and returns their new lengths in bytes (JSON.STRAPPEND). */
  stringAppend(key: Key, path: JsonPath, text: string, options?: CallOptions): Promise<JsonResults<number>> {
    return this.#write(["JSON.STRAPPEND", key, path, stringifyExactly(text)], integers, options);
  }

  /** Returns the lengths of strings in bytes (JSON.STRLEN). */
  stringLength(key: Key, path: JsonPath, options?: CallOptions): Promise<JsonResults<number>> {
    return this.#read(["JSON.STRLEN", key, path], integers, options);
  }

  /** Appends one or more values to arrays, and returns their new lengths (JSON.ARRAPPEND). */
  arrayAppend(
    key: Key,
    path: JsonPath,
    values: readonly unknown[],
    options?: CallOptions,
  ): Promise<JsonResults<number>> {
    return this.#write(["JSON.ARRAPPEND", key, path, ...values.map(stringifyExactly)], integers, options);
  }

  /** Inserts one or more values before `index`, and returns the arrays' new lengths (JSON.ARRINSERT). */
  arrayInsert(
    key: Key,
    path: JsonPath,
    index: number,
    values: readonly unknown[],
    options?: CallOptions,
  ): Promise<JsonResults<number>> {
    return this.#write(
      ["JSON.ARRINSERT", key, path, String(index), ...values.map(stringifyExactly)],
      integers,
      options,
    );
  }

  /** Removes and returns the element at `index`, by default the last (JSON.ARRPOP). An empty array gives null. */
  arrayPop<T = JsonValue>(key: Key, path: JsonPath, index = -1, options?: CallOptions): Promise<JsonResults<T>> {
    return this.#write(["JSON.ARRPOP", key, path, String(index)], each(orNull(parsed<T>)), options);
  }

  /** Keeps the elements from `first` to `last` inclusive, and returns the arrays' new lengths (JSON.ARRTRIM). */
  arrayTrim(
    key: Key,
    path: JsonPath,
    first: number,
    last: number,
    options?: CallOptions,
  ): Promise<JsonResults<number>> {
    return this.#write(["JSON.ARRTRIM", key, path, String(first), String(last)], integers, options);
  }

  /** Returns the first index of a value in each array, or -1 (JSON.ARRINDEX). */
  arrayIndexOf(key: Key, path: JsonPath, value: unknown, options?: CallOptions): Promise<JsonResults<number>> {
    return this.#read(["JSON.ARRINDEX", key, path, stringifyExactly(value)], integers, options);
  }

  /** Returns the lengths of arrays (JSON.ARRLEN). */
  arrayLength(key: Key, path: JsonPath, options?: CallOptions): Promise<JsonResults<number>> {
    return this.#read(["JSON.ARRLEN", key, path], integers, options);
  }

  /** Returns the names of each object's members, in their stored order (JSON.OBJKEYS). */
  objectKeys(key: Key, path: JsonPath, options?: CallOptions): Promise<JsonResults<string[]>> {
    return this.#read(["JSON.OBJKEYS", key, path], each(orNull(each(textOf))), options);
  }

  /** Returns the number of each object's members (JSON.OBJLEN). */
  objectLength(key: Key, path: JsonPath, options?: CallOptions): Promise<JsonResults<number>> {
    return this.#read(["JSON.OBJLEN", key, path], integers, options);
  }

  #read<T>(args: PathCommand, decode: Decode<T>, options: CallOptions | undefined): Promise<T> {
    checkPath(args);
    return this.#requests.run({ key: args[1], args, writes: false }, decode, options);
  }

  #write<T>(
    args: PathCommand,
    decode: Decode<T>,
    options: CallOptions | undefined,
    names?: OptionNames<CallOptions>,
  ): Promise<T> {
    checkPath(args);
    return this.#requests.run({ key: args[1], args, writes: true }, decode, options, names);
  }
}

/** The server would run the command with a legacy path too, but its reply would have another shape. */
function checkPath([name, , path]: PathCommand): void {
  if (typeof path !== "string" || !/^\$(?:$|[.[])/.test(path))
    throw new TypeError(`The path of ${name} must be a JSONPath such as "$" or "$.name", but it is "${path}".`);
}
