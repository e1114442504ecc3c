import {
  databaseOf,
  type GroupId,
  hashSlotOf,
  isInRange,
  latin1Bytes,
  SLOT_COUNT,
  type Slot,
  withDatabaseNumber,
} from "sherd/core/base";
import { LSNS_PER_ENTRY, type Lsn, lsnAt, type RowChange } from "../node/index.ts";
import { Violation } from "../world/index.ts";
import type { Handover } from "./handovers.ts";
import { StoredPages } from "./pages.ts";
import type { Flush } from "./session-table.ts";
import { StoredSlots } from "./stored-slots.ts";

interface Version {
  readonly lsn: Lsn;
  readonly row: RowChange["row"];
}

/** The row classes, and the lifecycle state of a live keyspace (docs/formats/store.md). */
const PRIMARY = 0x01;
const PAGE = 0x02;
const SYSTEM = 0x40;
const APPLIED = 0x41;
const KEY_EXPIRY_INDEX = 0x42;
const FIELD_EXPIRY_INDEX = 0x43;
const SPACE = 0x52;
const LIVE = 1;
const PREFIX_BYTES = 7;
const CRC_BYTES = 4;
const HEADER_BYTES = 10;
/** The size of a keyspace record with its checksum. Databases other than 0 add their number before the checksum. */
const RECORD_BYTES = 17;
const EXPIRES = 0x01;
/** The expiry time that marks a row without a TTL whose value has pages. */
const NEVER_MS = 2 ** 53 - 1;
/** The system row that stores the number of keys with a TTL, as u64. */
const EXPIRING = "expiring";
/** The system row that stores the number of keys with expiring fields, as u64. */
const WITH_FIELD_TTLS = "with-ends";
/** The kind of string values, and the header flags of all other kinds (docs/formats/values.md). */
const STRING = 1;
const HAS_ID = 1;
const HAS_FIELD_TTLS = 4;
const ID_BYTES = 12;
/** The system rows that store the key counts of a range of slots, as one u32 per slot. */
const COUNTS = /^count:(\d+)$/;
/**
 * The system row that stores the applied position. Its second format ends with a u16: the number of commands of the
 * next entry that are applied.
 */
const POSITION = "applied";
const WITHIN_ENTRY = 2;

interface FoundKeyspace {
  group: GroupId | undefined;
  applied: number | undefined;
  /** The number of applied commands of the entry after `applied`. */
  done: number;
  readonly rows: Map<string, FoundRow>;
  /** The key count of each non-empty slot. */
  readonly counts: Map<number, number>;
  /** The entries of the key expiry index, each as expiry time and row name. */
  readonly keyExpiryIndex: Set<string>;
  /** The stored count of keys with a TTL. */
  expiring: number;
  /** The entries of the field expiry index, which holds the earliest field expiry of each key. */
  readonly fieldExpiryIndex: Set<string>;
  withFieldTtls: number;
  readonly pages: StoredPages;
  /** Undefined unless the shard has taken part in a move. */
  slots?: StoredSlots;
}

interface FoundRow {
  readonly slot: number;
  readonly version: number;
  readonly payload: Uint8Array;
  /** Whether the row belongs in the key expiry index, which lists rows that have a TTL or pages. */
  readonly isIndexed: boolean;
  readonly expires: boolean;
  readonly expiresAtMs: number;
  /** The earliest expiry time of the value's fields, or 0 if no field has a TTL. */
  readonly nextExpiryMs: number;
}

/** The version of an imported row is the position of its last chunk, which the model does not know. */
const IMPORTED = -1;
/** A row with a TTL is not compared, so this stands for a row that may or may not exist. */
const UNCERTAIN_ROW = { version: IMPORTED, checksum: 0, expiresAtMs: 1 };

const slotOfName = (name: string): Slot => Number.parseInt(name, 10) as Slot;
const keyOfName = (name: string): string => name.slice(name.indexOf(" ") + 1);
const indexEntryOf = (expiresAtMs: number, name: string): string => `${expiresAtMs} ${name}`;

/**
 * Checks that the applied position is atomic with the data. After a crash, the rows in the engine must be exactly those
 * that the commands up to the stored position produce, and the key counts and expiry indexes must match the rows. The
 * checker decodes the bytes independently of the store, from the format documentation.
 */
export class AppliedRows {
  readonly #checksum: (bytes: Uint8Array) => number;
  /** The successive versions of each row, by group and key. */
  readonly #versions: Map<GroupId, Map<string, Version[]>> = new Map();
  readonly #highest: Map<GroupId, number> = new Map();
  /** The FLUSHALL and FLUSHDB commands of each group. */
  readonly #flushes: Map<GroupId, Flush[]> = new Map();

  readonly #unknown: Set<GroupId> = new Set();

  constructor(checksum: (bytes: Uint8Array) => number) {
    this.#checksum = checksum;
  }

  /** Records the changes from the first replica that applies a position. `Agreement` checks that the others match. */
  applied(group: GroupId, lsn: Lsn, changes: readonly RowChange[]): void {
    if (lsn <= (this.#highest.get(group) ?? 0)) return;
    this.#highest.set(group, lsn);
    this.record(group, lsn, changes);
  }

  /**
   * Records the changes of one position. Those of a cross-shard batch are known before earlier commands are applied.
   */
  record(group: GroupId, lsn: Lsn, changes: readonly RowChange[]): void {
    let keys = this.#versions.get(group);
    if (keys === undefined) {
      keys = new Map();
      this.#versions.set(group, keys);
    }
    for (const { slot, key, row } of changes) {
      const name = `${slot} ${key}`;
      const versions = keys.get(name);
      if (versions === undefined) keys.set(name, [{ lsn, row }]);
      else versions.splice(versions.findLastIndex((version) => version.lsn <= lsn) + 1, 0, { lsn, row });
    }
  }

  /** From `lsn` on, the destination must have exactly the rows that the source had last, however they were copied. */
  handOver(
    { range, source, destination }: Handover,
    lsn: Lsn,
    databasesOf: (group: GroupId) => readonly number[],
  ): void {
    if (this.#unknown.has(source)) return this.stopComparing(destination);
    const rowsOf = (group: GroupId): [string, Version[]][] =>
      [...(this.#versions.get(group) ?? [])].filter(([name]) => isInRange(range, slotOfName(name)));
    const deletions = rowsOf(destination).map(([name]) => ({
      slot: slotOfName(name),
      key: keyOfName(name),
      row: undefined,
    }));
    const copies = rowsOf(source).map(([name, versions]): RowChange => {
      const { lsn: writtenAt, row } = versions.at(-1) as Version;
      const flushOf = (isGone: boolean): Lsn => this.#clearedBefore(Number.POSITIVE_INFINITY, source, name, isGone);
      const isAtFlush = writtenAt === flushOf(true) - (flushOf(true) % LSNS_PER_ENTRY);
      const kept = writtenAt < flushOf(true) ? UNCERTAIN_ROW : row && { ...row, version: IMPORTED };
      const database = databasesOf(destination)[databasesOf(source).indexOf(databaseOf(slotOfName(name)))] as number;
      return {
        slot: withDatabaseNumber(database, hashSlotOf(slotOfName(name))),
        key: keyOfName(name),
        row: isAtFlush ? UNCERTAIN_ROW : writtenAt < flushOf(false) ? undefined : kept,
      };
    });
    this.record(destination, lsn, [...deletions, ...copies]);
  }

  flushed(group: GroupId, flush: Flush): void {
    const flushes = this.#flushes.get(group);
    if (flushes === undefined) this.#flushes.set(group, [flush]);
    else flushes.push(flush);
  }

  /** From now on, only the group's counts, indexes and pages are checked. */
  stopComparing(group: GroupId): void {
    this.#unknown.add(group);
  }

  /**
   * Returns the position of the last FLUSHALL or FLUSHDB of the row's database before `end`, or 0. A clear that may
   * have been refused counts only if the row is gone.
   */
  #clearedBefore(end: Lsn, group: GroupId, name: string, isGone: boolean): Lsn {
    const own = databaseOf(slotOfName(name));
    const isOf = ({ lsn, database = own, mayBeRefused = false }: Flush): boolean =>
      lsn < end && database === own && (isGone || !mayBeRefused);
    return this.#flushes.get(group)?.findLast(isOf)?.lsn ?? 0;
  }

  check(node: string, image: ReadonlyMap<string, Uint8Array>): void {
    const groups = new Set<GroupId>();
    for (const keyspace of readKeyspaces(image).values()) {
      const { group, applied, done, rows } = keyspace;
      if (group === undefined) continue;
      if (groups.has(group)) throw broken(`${node}: two keyspaces of group ${group} are live`);
      groups.add(group);
      if (applied === undefined) throw broken(`${node}: group ${group} has rows without an applied index`);
      const where = `${node}: group ${group}, applied ${applied}${done === 0 ? "" : ` and ${done} commands`}`;
      const end = lsnAt(applied + 1, done);
      checkDerived(where, keyspace);
      const { slots } = keyspace;
      keyspace.pages.check(where, slots);
      for (const [name, { slot }] of rows) if (slots?.ownsRow(where, slot, `key ${name}`) === false) rows.delete(name);
      if (this.#unknown.has(group)) continue;
      for (const [name, versions] of this.#versions.get(group) ?? []) {
        if (slots?.owns(slotOfName(name)) === false) continue;
        const flushed = this.#clearedBefore(end, group, name, !rows.has(name));
        const last = versions.findLast(({ lsn }) => lsn < end);
        const expected = last === undefined || last.lsn < flushed ? undefined : last.row;
        const found = rows.get(name);
        rows.delete(name);
        // A key with a TTL is deleted when log time passes its expiry, not by a recorded command.
        if (expected !== undefined && expected.expiresAtMs !== 0) continue;
        const hasVersion =
          found !== undefined && (expected?.version === IMPORTED || found.version === expected?.version);
        if (expected === undefined ? found === undefined || found.expires : hasVersion) {
          if (found === undefined || expected === undefined) continue;
          if (this.#checksum(found.payload) === expected.checksum) continue;
        }
        throw broken(`${where}: key ${name} is ${describeRow(found)}, but should be ${describeRow(expected)}`);
      }
      for (const [name, found] of rows)
        throw broken(`${where}: key ${name} is ${describeRow(found)}, but no command wrote it`);
    }
  }
}

/** Checks that the key counts and the expiry indexes match the rows. */
function checkDerived(where: string, keyspace: FoundKeyspace): void {
  const { rows, counts, keyExpiryIndex, expiring } = keyspace;
  checkFieldExpiryIndex(where, keyspace);
  const counted = new Map<number, number>();
  let indexed = 0;
  let withTtl = 0;
  for (const [name, { slot, isIndexed, expires, expiresAtMs }] of rows) {
    counted.set(slot, (counted.get(slot) ?? 0) + 1);
    if (!isIndexed) continue;
    indexed += 1;
    if (expires) withTtl += 1;
    if (!keyExpiryIndex.has(indexEntryOf(expiresAtMs, name)))
      throw broken(`${where}: key ${name} is not in the expiry index`);
  }
  if (indexed < keyExpiryIndex.size)
    throw broken(`${where}: the expiry index has ${keyExpiryIndex.size} keys, not ${indexed}`);
  if (withTtl !== expiring)
    throw broken(
      `${where}: ${expiring} keys have a TTL according to the stored count, but ${withTtl} according to the rows`,
    );
  for (const slot of new Set([...counted.keys(), ...counts.keys()])) {
    const [kept, found] = [counts.get(slot) ?? 0, counted.get(slot) ?? 0];
    if (kept !== found)
      throw broken(`${where}: slot ${slot} has a stored key count of ${kept}, but its rows number ${found}`);
  }
}

function checkFieldExpiryIndex(where: string, { rows, fieldExpiryIndex, withFieldTtls }: FoundKeyspace): void {
  let found = 0;
  for (const [name, { nextExpiryMs }] of rows) {
    if (nextExpiryMs === 0) continue;
    found += 1;
    if (!fieldExpiryIndex.has(indexEntryOf(nextExpiryMs, name)))
      throw broken(`${where}: an expiring field of key ${name} is not in the expiry index`);
  }
  if (found === fieldExpiryIndex.size && found === withFieldTtls) return;
  const indexed = `${fieldExpiryIndex.size} in the index, ${withFieldTtls} in the count`;
  throw broken(`${where}: ${found} keys have expiring fields, ${indexed}`);
}

function nextFieldExpiryOf(kind: number, payload: Uint8Array): number {
  const flags = payload[0] as number;
  if (kind === STRING || (flags & HAS_FIELD_TTLS) === 0) return 0;
  const view = new DataView(payload.buffer, payload.byteOffset);
  return Number(view.getBigUint64((flags & HAS_ID) === 0 ? 1 : 1 + ID_BYTES, true));
}

const describeRow = (row: { readonly version: number } | undefined): string =>
  row === undefined ? "missing" : row.version === IMPORTED ? "as on its previous shard" : `of version ${row.version}`;
const broken = (detail: string): Violation => new Violation("the applied index is atomic with its data", detail);

/** Decodes the keyspaces of an engine image. Only live keyspaces have `group` set. */
function readKeyspaces(image: ReadonlyMap<string, Uint8Array>): Map<number, FoundKeyspace> {
  const spaces = new Map<number, FoundKeyspace>();
  const spaceAt = (id: number): FoundKeyspace => {
    const space = spaces.get(id) ?? {
      group: undefined,
      applied: undefined,
      done: 0,
      rows: new Map(),
      counts: new Map(),
      keyExpiryIndex: new Set(),
      expiring: 0,
      fieldExpiryIndex: new Set(),
      withFieldTtls: 0,
      pages: new StoredPages(),
    };
    spaces.set(id, space);
    return space;
  };
  const owners = databaseOwners(image);
  for (const [name, value] of image) {
    const key = latin1Bytes(name);
    const keyView = new DataView(key.buffer, key.byteOffset);
    const view = new DataView(value.buffer, value.byteOffset, value.length);
    const { keyspace, database } = owners.get(keyView.getUint32(0)) ?? { keyspace: keyView.getUint32(0), database: 0 };
    switch (key[PREFIX_BYTES - 1]) {
      case PRIMARY: {
        const isIndexed = ((value[1] as number) & EXPIRES) !== 0;
        const payload = value.subarray(HEADER_BYTES + (isIndexed ? 8 : 0), value.length - CRC_BYTES);
        const version = Number(view.getBigUint64(2, true));
        const expiresAtMs = isIndexed ? Number(view.getBigUint64(HEADER_BYTES, true)) : 0;
        const expires = isIndexed && expiresAtMs !== NEVER_MS;
        const slot = withDatabaseNumber(database, keyView.getUint16(4) as Slot);
        const key_ = `${slot} ${name.slice(PREFIX_BYTES)}`;
        const nextExpiryMs = nextFieldExpiryOf(value[0] as number, payload);
        spaceAt(keyspace).rows.set(key_, { slot, version, payload, isIndexed, expires, expiresAtMs, nextExpiryMs });
        if (value[0] !== STRING) spaceAt(keyspace).pages.addHeadRow(slot, key_, payload);
        break;
      }
      case PAGE: {
        const slot = withDatabaseNumber(database, (keyView.getUint16(4) - SLOT_COUNT) as Slot);
        spaceAt(keyspace).pages.addPageRow(slot, key.subarray(PREFIX_BYTES), value.subarray(HEADER_BYTES, -CRC_BYTES));
        break;
      }
      case SYSTEM:
        readSystemRow(name.slice(PREFIX_BYTES), view, spaceAt(keyspace));
        break;
      case KEY_EXPIRY_INDEX:
      case FIELD_EXPIRY_INDEX: {
        const slot = withDatabaseNumber(database, keyView.getUint16(PREFIX_BYTES + 8) as Slot);
        const rowName = `${slot} ${name.slice(PREFIX_BYTES + 10)}`;
        const { keyExpiryIndex, fieldExpiryIndex } = spaceAt(keyspace);
        const index = key[PREFIX_BYTES - 1] === KEY_EXPIRY_INDEX ? keyExpiryIndex : fieldExpiryIndex;
        index.add(indexEntryOf(Number(keyView.getBigUint64(PREFIX_BYTES)), rowName));
        break;
      }
      case APPLIED:
        spaceAt(keyspace).applied = Number(view.getBigUint64(0, true));
        break;
      case SPACE:
        if (value[0] === LIVE && value.length === RECORD_BYTES)
          spaceAt(keyView.getUint32(PREFIX_BYTES)).group = view.getUint32(1, true) as GroupId;
        break;
      default:
    }
  }
  return spaces;
}

function readSystemRow(name: string, value: DataView, keyspace: FoundKeyspace): void {
  const number = (): number => Number(value.getBigUint64(0, true));
  if (name === POSITION) {
    if (value.getUint8(0) === WITHIN_ENTRY) keyspace.done = value.getUint16(value.byteLength - CRC_BYTES - 2, true);
  } else if (name === "values") keyspace.pages.nextId = number();
  else if (name === "slots") keyspace.slots = new StoredSlots(value);
  else if (name === "unshared-ids") keyspace.pages.firstUnsharedId = number();
  else if (name.startsWith(EXPIRING)) keyspace.expiring += number();
  else if (name.startsWith(WITH_FIELD_TTLS)) keyspace.withFieldTtls += number();
  else readCounts(name, value, keyspace.counts);
}

/** Maps the keyspace ids of databases other than 0 to their database and to their replica's keyspace of database 0. */
function databaseOwners(image: ReadonlyMap<string, Uint8Array>): Map<number, { keyspace: number; database: number }> {
  const firsts = new Map<number, number>();
  const others: { readonly id: number; readonly group: number; readonly database: number }[] = [];
  for (const [name, value] of image) {
    if (name.charCodeAt(PREFIX_BYTES - 1) !== SPACE || value[0] !== LIVE) continue;
    const id = new DataView(latin1Bytes(name).buffer).getUint32(PREFIX_BYTES);
    const group = new DataView(value.buffer, value.byteOffset).getUint32(1, true);
    if (value.length === RECORD_BYTES) firsts.set(group, id);
    else others.push({ id, group, database: value[RECORD_BYTES - CRC_BYTES] as number });
  }
  return new Map(others.map(({ id, group, database }) => [id, { keyspace: firsts.get(group) ?? id, database }]));
}

/** Key counts are numbered consecutively across all databases. */
const slotOfCount = (number: number): number =>
  withDatabaseNumber(Math.floor(number / SLOT_COUNT), (number % SLOT_COUNT) as Slot);

function readCounts(name: string, bytes: DataView, counts: Map<number, number>): void {
  const part = COUNTS.exec(name)?.[1];
  if (part === undefined) return;
  const slots = (bytes.byteLength - CRC_BYTES) / 4;
  for (let at = 0; at < slots; at += 1) {
    const count = bytes.getUint32(at * 4, true);
    if (count !== 0) counts.set(slotOfCount(Number(part) * slots + at), count);
  }
}
