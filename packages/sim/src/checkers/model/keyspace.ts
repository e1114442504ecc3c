import { type Expected, Failure } from "./replies.ts";

interface Contents {
  list: string[];
  hash: Map<string, string>;
  set: Set<string>;
  /** Members with their scores. */
  zset: Map<string, number>;
}

/** The type name that TYPE returns. */
export type Kind = keyof Contents;
export type Collection = { [K in Kind]: { readonly kind: K; readonly items: Contents[K] } }[Kind];

/** A command must throw any `Failure` before it changes anything. */
export type Command = (keys: Keyspace, ...args: string[]) => Expected;
export type Commands = Readonly<Record<string, Command>>;

const EMPTY: { readonly [K in Kind]: () => Contents[K] } = {
  list: () => [],
  hash: () => new Map(),
  set: () => new Set(),
  zset: () => new Map(),
};

/** The elements of a list, the fields of a hash, or the members of a set or a sorted set. */
export const membersOf = (value: Collection): string[] => [
  ...(value.kind === "list" ? value.items : value.items.keys()),
];

const sizeOf = (value: Collection): number => (value.kind === "list" ? value.items.length : value.items.size);

/** All databases, as one connection sees them. An empty collection is the same as a missing key. */
export class Keyspace {
  /** The selected database. */
  database: number;
  /** By database and key. */
  #values: Map<string, Collection> = new Map();

  constructor(database: number) {
    this.database = database;
  }

  get(key: string, database: number = this.database): Collection | undefined {
    const value = this.#values.get(`${database} ${key}`);
    return value === undefined || sizeOf(value) === 0 ? undefined : value;
  }

  /** Undefined deletes the key. */
  set(key: string, value: Collection | undefined, database: number = this.database): void {
    if (value === undefined) this.#values.delete(`${database} ${key}`);
    else this.#values.set(`${database} ${key}`, value);
  }

  /** The contents of a key, to be read or changed in place. They are empty if the key is missing. */
  open<K extends Kind>(kind: K, key: string): Contents[K] {
    const value = this.get(key) ?? ({ kind, items: EMPTY[kind]() } as Collection);
    if (value.kind !== kind) throw new Failure("WRONGTYPE");
    this.set(key, value);
    return value.items as Contents[K];
  }

  clone(): Keyspace {
    const copy = new Keyspace(this.database);
    copy.#values = structuredClone(this.#values);
    return copy;
  }

  /** Returns a canonical text of the key's contents. */
  describe(key: string, database: number): string {
    const value = this.get(key, database);
    if (value === undefined) return "none";
    const items = [...value.items].map(String);
    return `${value.kind} ${(value.kind === "list" ? items : items.sort()).join(" ")}`;
  }
}

/** The bounds, for `slice`, of an inclusive range whose negative indexes count from the end. */
export function rangeOf(length: number, start: string, stop: string): [number, number] {
  const absolute = (index: number): number => (index < 0 ? length + index : index);
  const from = Math.max(0, absolute(Number(start)));
  return [from, Math.max(from, absolute(Number(stop)) + 1)];
}

export const pairsOf = (args: readonly string[]): [string, string][] =>
  Array.from({ length: args.length / 2 }, (_, at) => [args[2 * at] as string, args[2 * at + 1] as string]);

/** Calls `step` for each item and counts the true results. */
export const count = <Item>(items: readonly Item[], step: (item: Item) => boolean): number => items.filter(step).length;

/** Splits `numkeys key [key ...] option [option ...]`. */
export const numberedKeys = ([number, ...rest]: readonly string[]): [keys: string[], options: string[]] => [
  rest.slice(0, Number(number)),
  rest.slice(Number(number)),
];

/** Returns the argument that follows an option. */
export const optionOf = (options: readonly string[], name: string): string | undefined =>
  options.includes(name) ? options[options.indexOf(name) + 1] : undefined;
