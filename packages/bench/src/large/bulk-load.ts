/**
 * Writes a data set straight into the LevelDB of a stopped node with one shard (see docs/formats/store.md). All rows
 * are written in key order, so no table is ever rewritten. That takes a fraction of the CPU time that SET would take.
 */

import * as fs from "node:fs";
import { crc32 } from "node:zlib";
import { SLOT_COUNT } from "@sherd/client";
import { DATABASE_DEFAULTS, Database, type Files, LevelBatch, levelModule } from "sherd/platform/leveldb";
import { type SortedDataSet, VALUE_BYTES } from "./data-set.ts";

type Row = readonly [key: Buffer, value: Buffer];

const KEYSPACE_BYTES = 4;
const SYSTEM_SLOT = 0xffff;
const RowClass = { primary: 0x01, system: 0x40, keyspaceRecord: 0x52 } as const;
/** A string without a TTL, with version 1. */
const ROW_HEADER = Buffer.from([1, 0, 1, 0, 0, 0, 0, 0, 0, 0]);
const SLOTS_PER_COUNT_ROW = 128;

/** Nothing is synced, because a load that is interrupted starts over. */
const files: Files = {
  open: (path, write) => fs.openSync(path, write ? "w" : "r"),
  read: (file, to, at, bytes, offset) => fs.readSync(file, to, at, bytes, offset),
  write: (file, from, at, bytes) => fs.writeFileSync(file, from.subarray(at, at + bytes)),
  sync: () => {},
  close: fs.closeSync,
  size: (path) => fs.statSync(path).size,
  remove: (path) => fs.rmSync(path),
  rename: fs.renameSync,
  makeDirectory: (path) => void fs.mkdirSync(path, { recursive: true }),
  list: (path) => fs.readdirSync(path),
};

/** Replaces the store at `path`, which holds no keys, by one that also has the keys of `set`. */
export function bulkLoad(path: string, set: SortedDataSet): void {
  const existing = readAll(path);
  const keyspace = shardKeyspace(existing);
  const others = [...existing, ...countRows(keyspace, set)].sort(([left], [right]) => left.compare(right));
  const start = keyOf(keyspace, 0, RowClass.primary, "");
  fs.rmSync(path, { recursive: true });
  const writer = new TableWriter(open(path));
  for (const [key, value] of others) if (key.compare(start) < 0) writer.put(key, value);
  const value = Buffer.concat([ROW_HEADER], ROW_HEADER.length + VALUE_BYTES + 4);
  for (let at = 0; at < set.keys; at += 1) {
    const key = keyOf(keyspace, set.slot(at), RowClass.primary, set.key(at));
    value.set(set.value(at), ROW_HEADER.length);
    writer.put(key, withChecksum(key, value));
  }
  for (const [key, value] of others) if (key.compare(start) >= 0) writer.put(key, value);
  writer.close();
}

function open(path: string): Database {
  const nothing = (): void => {};
  const database = new Database(levelModule(), files, nothing, nothing);
  database.open({ ...DATABASE_DEFAULTS, path });
  return database;
}

function readAll(path: string): Row[] {
  const database = open(path);
  const limits = { rowsMax: 1 << 20, bytesMax: 1 << 24, values: true };
  const out = Buffer.from(database.range(new Uint8Array(0), Uint8Array.of(0xff), limits, 0));
  database.close();
  let at = 12;
  return Array.from({ length: out.readUInt32LE(0) }, () => {
    const keyAt = at + 8;
    const valueAt = keyAt + out.readUInt32LE(at);
    at = valueAt + out.readUInt32LE(at + 4);
    return [out.subarray(keyAt, valueAt), out.subarray(valueAt, at)];
  });
}

function shardKeyspace(rows: readonly Row[]): number {
  const record = rows.find(([key, value]) => key[6] === RowClass.keyspaceRecord && value.readUInt32LE(1) === 1);
  if (record === undefined) throw new Error("the store has no keyspace for shard 1");
  return record[0].readUInt32BE(7);
}

/** The system rows with the number of keys in each slot. */
function countRows(keyspace: number, set: SortedDataSet): Row[] {
  const counts = new Uint32Array(SLOT_COUNT);
  for (let at = 0; at < set.keys; at += 1) counts[set.slot(at)] = (counts[set.slot(at)] as number) + 1;
  const bytes = SLOTS_PER_COUNT_ROW * 4;
  return Array.from({ length: SLOT_COUNT / SLOTS_PER_COUNT_ROW }, (_, number) => {
    const key = keyOf(keyspace, SYSTEM_SLOT, RowClass.system, `count:${number}`);
    return [key, withChecksum(key, Buffer.concat([Buffer.from(counts.buffer, number * bytes, bytes)], bytes + 4))];
  });
}

function keyOf(keyspace: number, slot: number, rowClass: number, name: string): Buffer {
  const key = Buffer.allocUnsafe(7 + name.length);
  key.writeUInt32BE(keyspace, 0);
  key.writeUInt16BE(slot, 4);
  key[6] = rowClass;
  key.write(name, 7, "latin1");
  return key;
}

/** Fills in the checksum, which is the last four bytes of `value`. */
function withChecksum(key: Buffer, value: Buffer): Buffer {
  value.writeUInt32LE(crc32(value.subarray(0, -4), crc32(key.subarray(KEYSPACE_BYTES))), value.length - 4);
  return value;
}

/** Writes tables of the size that compactions produce. */
class TableWriter {
  readonly #database: Database;
  #pieces: Uint8Array[] = [];
  #bytes = 0;
  #batch = this.#newBatch();

  constructor(database: Database) {
    this.#database = database;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#batch.put(key, value);
    this.#bytes += key.length + value.length;
    if (this.#bytes >= DATABASE_DEFAULTS.tableBytes) this.#writeTable();
  }

  close(): void {
    this.#writeTable();
    this.#database.close();
  }

  #writeTable(): void {
    this.#batch.write(() => {});
    while (this.#database.hasWork) this.#database.work();
    this.#pieces = [];
    this.#bytes = 0;
    this.#batch = this.#newBatch();
  }

  #newBatch(): LevelBatch {
    return new LevelBatch({
      add: (piece) => this.#pieces.push(piece.slice()),
      write: (last, rows) => this.#database.write([...this.#pieces, last], rows, true),
    });
  }
}
