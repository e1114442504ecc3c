import { DATABASES, KEY_BYTES_MAX, SherdError } from "../../core/base/index.ts";
import {
  type FileVisitor,
  InvalidRdb,
  type KeyHeader,
  RdbInput,
  readFile,
  type ValueType,
  type ValueVisitor,
} from "../../core/rdb/index.ts";
import { describeBytes } from "../../remote/types.ts";
import { CodeCheck, type DataRecord, LeftOut, Packer, textOf } from "../data/index.ts";
import type { ByteStream } from "./byte-stream.ts";
import { ValueCollector } from "./to-value.ts";

/** The records of this much input are delivered together. Compressed strings can expand it 88 times. */
const STEP_BYTES = 64 * 1024;
/** Scripts and libraries are held in memory. sherd stores less than this. */
const CODE_BYTES_MAX = 256 * 1024 * 1024;
/** A report names a script or a library by its beginning. */
const CODE_NAME_BYTES = 60;
const MODULES_NAMED_MAX = 100;

export interface ReadOptions {
  /** Receives the records, and disposes of their values. Without it, the file is only checked. */
  readonly take?: (records: readonly DataRecord[]) => Promise<void>;
  /** The database for the keys of a database of the file, or undefined to ignore them. */
  readonly databaseFor?: (database: number) => number | undefined;
  /** Gets each key of a supported type before its value is read. It may throw. */
  readonly checkKey?: (key: Uint8Array) => void;
  /** Changes each expiry time. */
  readonly mapExpiry?: (ms: number, of: "key" | "field") => number;
  /** This many records have been delivered before, and are not delivered again. */
  readonly skippedKeys?: number;
  /** Scripts and function libraries that sherd would refuse count as unsupported. */
  readonly checksCode?: boolean;
}

/** What a file has besides its records. */
export interface RdbContents {
  /** The number of records. */
  keys: number;
  /** The keys that cannot be stored. */
  readonly unsupported: LeftOut;
  readonly scripts: Uint8Array[];
  readonly functions: Uint8Array[];
  /** The modules that have data outside keys. */
  readonly modules: Set<string>;
  /** The database that is selected in the replication stream after a snapshot. */
  streamDatabase: number;
  /** The version of the server that wrote the file, if the file names it. */
  redisVersion?: string;
  valkeyVersion?: string;
}

export const noContents = (): RdbContents => ({
  keys: 0,
  unsupported: new LeftOut(),
  scripts: [],
  functions: [],
  modules: new Set(),
  streamDatabase: 0,
});

/** Reads an RDB file from the stream, and leaves the bytes that follow it there. */
export async function readRdb(stream: ByteStream, name: string, options: ReadOptions): Promise<RdbContents> {
  const input = new RdbInput();
  const collector = new RecordCollector(options);
  const decoder = readFile(input, collector);
  try {
    for (let isDone = false; !isDone; ) {
      const chunk = await stream.next();
      if (chunk === undefined) input.end();
      else {
        input.push(chunk.subarray(0, STEP_BYTES));
        stream.unread(chunk.subarray(STEP_BYTES));
      }
      isDone = decoder.next().done === true;
      await collector.deliver();
    }
  } catch (error) {
    if (!(error instanceof InvalidRdb)) throw error;
    const key = collector.lastKey === undefined ? "" : `, in or after the key ${describeBytes(collector.lastKey)}`;
    throw new SherdError("SHERD_RDB_INVALID", `${name}: ${error.message} (at byte ${input.offset}${key}).`);
  } finally {
    collector.dispose();
  }
  stream.unread(input.rest);
  return collector.contents;
}

interface OpenKey {
  readonly header: KeyHeader;
  /** Undefined if the key is ignored. */
  readonly database: number | undefined;
  readonly value: ValueCollector;
  readonly isKept: boolean;
}

class RecordCollector implements FileVisitor {
  readonly contents = noContents();
  lastKey: Uint8Array | undefined;
  readonly #options: Required<Omit<ReadOptions, "take">> & ReadOptions;
  readonly #mapFieldExpiry = (ms: number): number => this.#options.mapExpiry(ms, "field");
  readonly #packer = new Packer();
  #open: OpenKey | undefined;
  #complete: OpenKey[] = [];
  #codeBytes = 0;
  #codeCheck: CodeCheck | undefined;

  constructor(options: ReadOptions) {
    this.#options = {
      databaseFor: (database) => database,
      checkKey: () => {},
      mapExpiry: (ms) => ms,
      skippedKeys: 0,
      checksCode: false,
      ...options,
    };
  }

  auxiliary(name: string, value: Uint8Array): void {
    if (name === "lua") this.#addCode("script", value);
    if (name === "redis-ver") this.contents.redisVersion = textOf(value);
    if (name === "valkey-ver") this.contents.valkeyVersion = textOf(value);
    if (name === "repl-stream-db") this.contents.streamDatabase = Math.max(0, Number(textOf(value)) || 0);
  }

  library(code: Uint8Array): void {
    this.#addCode("function", code);
  }

  #addCode(kind: "script" | "function", code: Uint8Array): void {
    this.#codeBytes += code.length + 100;
    if (this.#codeBytes > CODE_BYTES_MAX)
      throw new InvalidRdb(`its scripts and functions exceed ${CODE_BYTES_MAX} bytes`);
    if (this.#options.checksCode) this.#codeCheck ??= new CodeCheck();
    const reason = this.#codeCheck?.[kind](code);
    if (reason === undefined) this.contents[`${kind}s`].push(code.slice());
    else this.contents.unsupported.add({ database: 0, key: code.slice(0, CODE_NAME_BYTES), reason });
  }

  moduleData(name: string): void {
    if (this.contents.modules.size < MODULES_NAMED_MAX) this.contents.modules.add(name);
  }

  unsupportedKey(header: KeyHeader, type: string): void {
    if (this.#options.databaseFor(header.database) !== undefined)
      this.#refuse(header, `the type ${type} is not supported`);
  }

  #refuse({ database, key }: KeyHeader, reason: string): void {
    this.contents.unsupported.add({ database, key: key.slice(0, KEY_BYTES_MAX), reason });
  }

  beginKey(given: KeyHeader, type: ValueType): ValueVisitor {
    const { take, databaseFor, checkKey, mapExpiry, skippedKeys } = this.#options;
    checkKey(given.key);
    const database = databaseFor(given.database);
    const isKept = take !== undefined && database !== undefined && this.contents.keys >= skippedKeys;
    const header =
      given.expiresAtMs === undefined
        ? given
        : { database: given.database, key: given.key, expiresAtMs: mapExpiry(given.expiresAtMs, "key") };
    const value = new ValueCollector(type, isKept ? this.#packer : undefined, this.#mapFieldExpiry);
    if (given.key.length > KEY_BYTES_MAX) value.problem = `the key is longer than ${KEY_BYTES_MAX} bytes`;
    if ((database ?? 0) >= DATABASES) value.problem = `only databases 0 to ${DATABASES - 1} are supported`;
    this.lastKey = given.key;
    this.#open = { header, database, value, isKept };
    return value;
  }

  endKey(problem?: string): void {
    const open = this.#open as OpenKey;
    const { header, database, value } = open;
    this.#open = undefined;
    value.end();
    if (database === undefined || (value.isEmpty && problem === undefined)) return;
    if (problem !== undefined) value.problem = problem;
    if (value.problem !== undefined) {
      value.dispose();
      return this.#refuse(header, value.problem);
    }
    this.contents.keys += 1;
    if (open.isKept) this.#complete.push(open);
  }

  async deliver(): Promise<void> {
    if (this.#complete.length === 0) return;
    const records: DataRecord[] = [];
    for (const { header, database, value } of this.#complete) {
      const result = value.finish();
      records.push({
        database: database as number,
        key: header.key,
        value: result instanceof Promise ? await result : result,
        expiresAtMs: header.expiresAtMs,
      });
    }
    this.#complete = [];
    await this.#options.take?.(records);
  }

  dispose(): void {
    for (const open of [...this.#complete, this.#open]) open?.value.dispose();
  }
}
