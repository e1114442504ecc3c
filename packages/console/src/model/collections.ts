/** For each type of collection: how its elements are read in pages, and the forms and commands that change them. */
import type { RespValue } from "@sherd/client/protocol";
import { bytesEqual, latin1, prefixPattern, utf8Bytes } from "./bytes.ts";
import {
  bytesIn,
  type Caller,
  type Change,
  type Command,
  PAGE_ROWS,
  pairsIn,
  type ReadPage,
  scanPages,
} from "./commands.ts";
import { duration } from "./format.ts";
import { type Form, fieldsOf, seconds } from "./forms.ts";

export interface Element {
  readonly cells: readonly (Uint8Array | string)[];
  /** Undefined if the element cannot be changed. */
  readonly edit?: Form;
  readonly remove: Change;
}

export interface Collection {
  readonly element: readonly [one: string, many: string];
  readonly length: string;
  readonly columns: readonly string[];
  /** The label of the input that searches the collection, or says where to start. */
  readonly search: string;
  pages(key: Uint8Array, search: Uint8Array): ReadPage<Element>;
  add(key: Uint8Array): Form;
}

const EMPTY = new Uint8Array(0);
const matching = (prefix: Uint8Array): Command => (prefix.length === 0 ? [] : ["MATCH", prefixPattern(prefix)]);
const absent = (read: Command, what: string): NonNullable<Change["guard"]> => ({
  read,
  reply: 0,
  otherwise: `This ${what} exists already.`,
});

/** HSET removes a field's TTL, so it is set again. */
function setField(key: Uint8Array, field: Uint8Array, value: Uint8Array, ttl: Uint8Array): Command[] {
  const expire = ttl.length === 0 ? [] : [["HEXPIRE", key, seconds(ttl), "FIELDS", "1", field]];
  return [["HSET", key, field, value], ...expire];
}

async function hashElements(key: Uint8Array, pairs: [Uint8Array, Uint8Array][], caller: Caller): Promise<Element[]> {
  if (pairs.length === 0) return [];
  const ttls = (await caller.call([
    "HTTL",
    key,
    "FIELDS",
    `${pairs.length}`,
    ...pairs.map(([one]) => one),
  ])) as number[];
  return pairs.map(([field, value], at) => {
    const ttl = ttls[at] as number;
    return {
      cells: [field, value, ttl < 0 ? "" : duration(ttl * 1_000)],
      edit: {
        fields: fieldsOf({ Value: value, "TTL in seconds": ttl < 0 ? "" : `${Math.max(1, ttl)}` }),
        change: ([next = EMPTY, nextTtl = EMPTY]) => ({
          guard: { read: ["HGET", key, field], reply: value },
          writes: setField(key, field, next, nextTtl),
        }),
      },
      remove: { writes: [["HDEL", key, field]] },
    };
  });
}

const hash: Collection = {
  element: ["field", "fields"],
  length: "HLEN",
  columns: ["Field", "Value", "TTL"],
  search: "Field prefix",
  pages: (key, prefix) =>
    scanPages({
      command: ["HSCAN", key],
      filter: matching(prefix),
      itemsIn: pairsIn,
      rowsOf: (pairs, caller) => hashElements(key, pairs, caller),
    }),
  add: (key) => ({
    fields: fieldsOf({ Field: EMPTY, Value: EMPTY, "TTL in seconds": "" }),
    change: ([field = EMPTY, value = EMPTY, ttl = EMPTY]) => ({
      guard: absent(["HEXISTS", key, field], "field"),
      writes: setField(key, field, value, ttl),
    }),
  }),
};

const setElement = (key: Uint8Array, member: Uint8Array): Element => ({
  cells: [member],
  edit: {
    fields: fieldsOf({ Member: member }),
    change: ([next = EMPTY]) => ({
      guard: { read: ["SISMEMBER", key, member], reply: 1 },
      // Adding comes first, because a set that becomes empty loses its TTL.
      writes: [["SADD", key, next], ...(bytesEqual(next, member) ? [] : [["SREM", key, member]])],
    }),
  },
  remove: { writes: [["SREM", key, member]] },
});

const set: Collection = {
  element: ["member", "members"],
  length: "SCARD",
  columns: ["Member"],
  search: "Member prefix",
  pages: (key, prefix) =>
    scanPages({
      command: ["SSCAN", key],
      filter: matching(prefix),
      itemsIn: bytesIn,
      rowsOf: (members) => members.map((member) => setElement(key, member)),
    }),
  add: (key) => ({
    fields: fieldsOf({ Member: EMPTY }),
    change: ([member = EMPTY]) => ({ writes: [["SADD", key, member]] }),
  }),
};

/** Pages through a list or a sorted set from a position, which counts from the end if it is negative. */
function rangePages(
  length: Command,
  start: string,
  read: (caller: Caller, from: number, to: number, length: number) => Promise<Element[]>,
): ReadPage<Element> {
  return async (caller) => {
    if (!/^-?\d{0,15}$/.test(start)) throw new Error("The position must be a whole number.");
    const all = Number(await caller.call(length));
    const given = Number.parseInt(start, 10) || 0;
    const from = given < 0 ? Math.max(0, all + given) : given;
    const end = from + PAGE_ROWS;
    const rows = await read(caller, from, end - 1, all);
    return { rows, next: end < all ? rangePages(length, `${end}`, read) : undefined };
  };
}

function listElement(key: Uint8Array, index: number, value: Uint8Array, length: number): Element {
  const guard = { read: ["LINDEX", key, `${index}`], reply: value };
  // No command removes by index, so the element is replaced by a unique marker, which is searched from the nearer end.
  const marker = `removed by the console ${crypto.getRandomValues(new Uint32Array(4)).join("-")}`;
  return {
    cells: [`${index}`, value],
    edit: {
      fields: fieldsOf({ Element: value }),
      change: ([next = EMPTY]) => ({ guard, writes: [["LSET", key, `${index}`, next]] }),
    },
    remove: {
      guard,
      writes: [
        ["LSET", key, `${index}`, marker],
        ["LREM", key, index < length / 2 ? "1" : "-1", marker],
      ],
    },
  };
}

const list: Collection = {
  element: ["element", "elements"],
  length: "LLEN",
  columns: ["Index", "Element"],
  search: "Start at index",
  pages: (key, start) =>
    rangePages(["LLEN", key], latin1(start), async (caller, from, to, length) => {
      const values = bytesIn(await caller.call(["LRANGE", key, `${from}`, `${to}`]));
      return values.map((value, at) => listElement(key, from + at, value, length));
    }),
  add: (key) => ({
    fields: [...fieldsOf({ Element: EMPTY }), { label: "Position", value: "tail", choices: ["tail", "head"] }],
    change: ([value = EMPTY, end = EMPTY]) => ({ writes: [[latin1(end) === "head" ? "LPUSH" : "RPUSH", key, value]] }),
  }),
};

const zset: Collection = {
  element: ["member", "members"],
  length: "ZCARD",
  columns: ["Rank", "Member", "Score"],
  search: "Start at rank",
  pages: (key, start) =>
    rangePages(["ZCARD", key], latin1(start), async (caller, from, to) => {
      const pairs = pairsIn(await caller.call(["ZRANGE", key, `${from}`, `${to}`, "WITHSCORES"]));
      return pairs.map(([member, score], at) => ({
        cells: [`${from + at}`, member, latin1(score)],
        edit: {
          fields: fieldsOf({ Score: latin1(score) }),
          change: ([next = EMPTY]) => ({
            guard: { read: ["ZSCORE", key, member], reply: score },
            writes: [["ZADD", key, next, member]],
          }),
        },
        remove: { writes: [["ZREM", key, member]] },
      }));
    }),
  add: (key) => ({
    fields: fieldsOf({ Member: EMPTY, Score: "0" }),
    change: ([member = EMPTY, score = EMPTY]) => ({
      guard: { read: ["ZSCORE", key, member], reply: null, otherwise: "This member exists already." },
      writes: [["ZADD", key, score, member]],
    }),
  }),
};

/** The fields of an entry beyond this number, and the bytes of each beyond this size, are not shown. */
const ENTRY_FIELDS_MAX = 32;
const ENTRY_FIELD_BYTES_MAX = 256;

function streamPages(key: Uint8Array, start: Uint8Array | string): ReadPage<Element> {
  return async (caller) => {
    const reply = await caller.call(["XRANGE", key, start, "+", "COUNT", `${PAGE_ROWS + 1}`]);
    const entries = reply as [Uint8Array, RespValue][];
    const rows = entries.slice(0, PAGE_ROWS).map(([id, fields]) => {
      const shown = pairsIn(fields).slice(0, ENTRY_FIELDS_MAX);
      const parts = shown.flatMap(([name, value]) => [name, utf8Bytes("="), value, utf8Bytes("  ")]);
      const line = Uint8Array.from(parts.flatMap((part) => [...part.subarray(0, ENTRY_FIELD_BYTES_MAX)]));
      return { cells: [latin1(id), line], remove: { writes: [["XDEL", key, id]] } };
    });
    const following = entries[PAGE_ROWS]?.[0];
    return { rows, next: following && streamPages(key, following) };
  };
}

const stream: Collection = {
  element: ["entry", "entries"],
  length: "XLEN",
  columns: ["ID", "Fields"],
  search: "Start at ID",
  pages: (key, start) => streamPages(key, start.length === 0 ? "-" : start),
  add: (key) => ({
    fields: fieldsOf({ ID: "*", Field: EMPTY, Value: EMPTY }),
    change: (values) => ({ writes: [["XADD", key, ...values]] }),
  }),
};

/** By the reply of TYPE. */
export const COLLECTIONS: ReadonlyMap<string, Collection> = new Map(Object.entries({ hash, list, set, zset, stream }));
