import type { ValueSource } from "../../../core/rdb/index.ts";
import type { Row } from "../../../core/storage/store/index.ts";
import type { ValueWalk } from "../cluster-snapshot/value-walk.ts";
import type { IncrementalReader } from "../reading/incremental-reader.ts";
import type { Attempt, Source } from "../reading/source.ts";
import type { Command } from "../store/replies.ts";
import type { Store } from "../store/store.ts";
import type { ChunkedValue, Item, Value } from "../values/value.ts";

/** What the command line needs to know about a type. `values/value.ts` describes the items of each. */
export interface TransferType {
  /** The form of "value" in a line of an export: one string, a flat array of items, or an array of a stream's steps. */
  readonly lineForm: "bytes" | "members" | "pairs" | "steps";
  /** Estimates the size of a value in a server. `usage` is the reply of MEMORY USAGE, if the server has that. */
  estimateBytes(store: Store, key: Uint8Array, usage: number | undefined): Promise<number>;
  /** Reads a value from a server in one atomic step, which works however often the key is written. */
  readWhole(source: Source, key: Uint8Array): Promise<Attempt>;
  /**
   * Reads a value of any size under WATCH. Returns false if it saw a change that WATCH might miss. It must end even if
   * the value keeps growing.
   */
  readItems(reader: IncrementalReader, add: Add, source: Source): Promise<boolean>;
  /** Decodes a stored row without what has expired at `timeMs`. Returns undefined if that needs `fromPages`. */
  fromRow(row: Pick<Row, "kind" | "payload">, timeMs: number): Value | undefined;
  fromPages(walk: ValueWalk, timeMs: number): Promise<Value>;
  /** Verifies the value of a head row for `sherd check --data`. */
  check(value: ValueCheck): Promise<void>;
  /** Presents a value to the RDB encoder. A large value is read from its temporary file several times. */
  toSource(value: ChunkedValue, nowMs: number): ValueSource;
  /** The reason for leaving the key out, if the target cannot hold its value. */
  whyUnstorable?(
    value: ChunkedValue,
    target: Source,
    key: Uint8Array,
  ): Promise<string | undefined> | string | undefined;
  /** Begins to check one value of a file. Only for a type whose items a server may refuse for what they contain. */
  readonly checkItems?: (options: Pick<BuildOptions, "hasCounters">) => ItemCheck;
  /** The commands, without the key, that build the value. */
  commands(value: ChunkedValue, options: BuildOptions): Iterable<Command>;
  /** See `digestOf`. */
  digest(value: ChunkedValue, nowMs: number): string;
  /** Only for a type that Redis implements in a module. */
  readonly module?: ModuleTraits;
}

/** A module's value consists of pieces, but unlike a string it has a structure, and a server may lack its commands. */
export interface ModuleTraits {
  /** A cheap read that a server refuses if values of this type cannot be transferred from or to it. */
  probe(key: Uint8Array): Command;
  /** A value of up to this size is held in memory whole while it is read or written. */
  readonly wholeBytesMax: number;
  /** Takes over a value from a file, and returns it in its stored form. See `problemOf` for its errors. */
  validated(value: ChunkedValue): ChunkedValue;
}

/** Each method returns why a server would refuse the value, if it would. */
export interface ItemCheck {
  add(item: Item): string | undefined;
  end?(): string | undefined;
}

export type Add = (item: Item) => void;

export interface BuildOptions {
  /** False for Redis before version 7, whose streams have no counters. */
  readonly hasCounters: boolean;
  /** Returns the time up to which hash fields are skipped as expired. */
  readonly cutoffMs: () => number;
}

/** Returns what is wrong with a leaf, if anything. */
export type LeafCheck = (leaf: Uint8Array) => string | undefined;

/** Traverses the pages of one stored value. The methods throw if it is corrupt. */
export interface ValueCheck {
  readonly head: Uint8Array;
  /** Verifies all B+trees. `checkLeaf` is called for the leaves of the first. */
  trees(checkLeaf?: LeafCheck): Promise<void>;
  /** Verifies that the value has every page that its page maps list. */
  stringPages(): Promise<void>;
  /** Reads the range `[from, to)` from those pages. */
  stringRange(from: number, to: number): Promise<Uint8Array>;
  /** Reads pages that no other method has visited. */
  pagesOf(numbers: readonly number[]): Promise<readonly Uint8Array[]>;
  reject(what: string): never;
}
