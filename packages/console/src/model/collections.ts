/** For each type of collection: how its elements are read in pages, and the forms and commands that change them. */
import type { RespValue } from "@sherd/client/protocol";
import { bytesEqual, joined, latin1, preview, utf8Bytes } from "./bytes.ts";
import {
  bytesIn,
  type Caller,
  type Change,
  type Command,
  PAGE_ROWS,
  pairsIn,
  type ReadPage,
  readFitting,
  scanPages,
} from "./commands.ts";
import { duration, timeOfId } from "./format.ts";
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
  /** The index of the column whose values are decoded. */
  readonly valueColumn?: number;
  /** The positions, from 1, of the columns that a narrow window leaves out. */
  readonly minor?: readonly number[];
  /** The ways to search the collection or to say where to start, by the labels of their inputs. */
  readonly searches: Readonly<
    Record<string, (key: Uint8Array, text: Uint8Array, isDescending?: boolean) => ReadPage<Element>>
  >;
  /** True if the elements have an order, which can be reversed. */
  readonly isOrdered?: boolean;
  add(key: Uint8Array): Form;
}

const EMPTY = new Uint8Array(0);
const absent = (read: Command, what: string): NonNullable<Change["guard"]> => ({
  read,
  reply: 0,
  otherwise: `This ${what} exists already.`,
});

const setField = (key: Uint8Array, field: Uint8Array, value: Uint8Array, ttl: Uint8Array): Command =>
  ttl.length === 0 ? ["HSET", key, field, value] : ["HSETEX", key, "EX", seconds(ttl), "FIELDS", "1", field, value];

async function hashElements(key: Uint8Array, fields: Uint8Array[], caller: Caller): Promise<Element[]> {
  const values = (await caller.call(["HMGET", key, ...fields])) as (Uint8Array | null)[];
  const ttls = (await caller.call(["HTTL", key, "FIELDS", `${fields.length}`, ...fields])) as number[];
  return fields.flatMap((field, at): Element[] => {
    const [value = null, ttl] = [values[at], ttls[at] as number];
    if (value === null) return [];
    const shownTtl = ttl < 0 ? "" : `${Math.max(1, ttl)}`;
    const change = ([next = EMPTY, nextTtl = EMPTY]: readonly Uint8Array[]): Change => {
      // The TTL in the form dates from when the list was loaded, so it is written only if the user has changed it.
      const keepsTtl = latin1(nextTtl) === shownTtl;
      const write = keepsTtl
        ? ["HSETEX", key, "KEEPTTL", "FIELDS", "1", field, next]
        : setField(key, field, next, nextTtl);
      return { guard: { read: ["HGET", key, field], reply: value }, writes: [write] };
    };
    return [
      {
        cells: [field, value, ttl < 0 ? "" : duration(ttl * 1_000)],
        edit: { fields: fieldsOf({ Value: value, "TTL in seconds": shownTtl }), change },
        remove: { writes: [["HDEL", key, field]] },
      },
    ];
  });
}

const hash: Collection = {
  element: ["field", "fields"],
  length: "HLEN",
  columns: ["Field", "Value", "TTL"],
  valueColumn: 1,
  searches: {
    "Field prefix": (key, prefix) =>
      scanPages({
        command: ["HSCAN", key],
        options: ["NOVALUES"],
        prefix,
        rowsOf: (fields, caller) => hashElements(key, fields, caller),
        has: async (field, caller) => (await caller.call(["HEXISTS", key, field])) === 1,
      }),
  },
  add: (key) => ({
    fields: fieldsOf({ Field: EMPTY, Value: EMPTY, "TTL in seconds": "" }),
    change: ([field = EMPTY, value = EMPTY, ttl = EMPTY]) => ({
      guard: absent(["HEXISTS", key, field], "field"),
      writes: [setField(key, field, value, ttl)],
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
  valueColumn: 0,
  searches: {
    "Member prefix": (key, prefix) =>
      scanPages({
        command: ["SSCAN", key],
        prefix,
        async rowsOf(members, caller) {
          const present = (await caller.call(["SMISMEMBER", key, ...members])) as number[];
          return members.filter((_, at) => present[at] === 1).map((member) => setElement(key, member));
        },
        has: async (member, caller) => (await caller.call(["SISMEMBER", key, member])) === 1,
      }),
  },
  add: (key) => ({
    fields: fieldsOf({ Member: EMPTY }),
    change: ([member = EMPTY]) => ({ writes: [["SADD", key, member]] }),
  }),
};

/** Pages through a list or a sorted set from a position, which counts from the end if it is negative. */
function rangePages(
  length: Command,
  { start, isDescending }: { readonly start: string; readonly isDescending: boolean },
  read: (caller: Caller, from: number, to: number, length: number) => Promise<Element[]>,
  rowsMax = PAGE_ROWS,
): ReadPage<Element> {
  return async (caller) => {
    if (!/^-?\d{0,15}$/.test(start)) throw new Error("The position must be a whole number.");
    const all = Number(await caller.call(length));
    const given = start === "" && isDescending ? -1 : Number.parseInt(start, 10) || 0;
    const position = given < 0 ? Math.max(0, all + given) : given;
    const from = isDescending ? Math.min(position, all - 1) : position;
    const [rows, pageRows] = await readFitting(caller, rowsMax, async (count, limited) =>
      isDescending
        ? (await read(limited, Math.max(0, from - count + 1), Math.max(0, from), all)).reverse()
        : read(limited, from, from + count - 1, all),
    );
    const end = isDescending ? from - pageRows : from + pageRows;
    const hasMore = end >= 0 && end < all;
    return { rows, next: hasMore ? rangePages(length, { start: `${end}`, isDescending }, read, pageRows) : undefined };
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
  isOrdered: true,
  columns: ["Index", "Element"],
  valueColumn: 1,
  searches: {
    "Start at index": (key, start, isDescending = false) =>
      rangePages(["LLEN", key], { start: latin1(start), isDescending }, async (caller, from, to, length) => {
        const values = bytesIn(await caller.call(["LRANGE", key, `${from}`, `${to}`]));
        return values.map((value, at) => listElement(key, from + at, value, length));
      }),
  },
  add: (key) => ({
    fields: [...fieldsOf({ Element: EMPTY }), { label: "Position", value: "tail", choices: ["tail", "head"] }],
    change: ([value = EMPTY, end = EMPTY]) => ({ writes: [[latin1(end) === "head" ? "LPUSH" : "RPUSH", key, value]] }),
  }),
};

const rankPages = (key: Uint8Array, start: string, isDescending = false): ReadPage<Element> =>
  rangePages(["ZCARD", key], { start, isDescending }, async (caller, from, to) => {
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
  });

const zset: Collection = {
  element: ["member", "members"],
  length: "ZCARD",
  isOrdered: true,
  columns: ["Rank", "Member", "Score"],
  valueColumn: 1,
  searches: {
    "Start at rank": (key, start, isDescending) => rankPages(key, latin1(start), isDescending),
    "Start at member": (key, member, isDescending) => async (caller) => {
      const rank = (await caller.call(["ZRANK", key, member])) as number | null;
      if (rank === null) throw new Error(`There is no member ${preview(member)}.`);
      return rankPages(key, `${rank}`, isDescending)(caller);
    },
  },
  add: (key) => ({
    fields: fieldsOf({ Member: EMPTY, Score: "0" }),
    change: ([member = EMPTY, score = EMPTY]) => ({
      guard: { read: ["ZSCORE", key, member], reply: null, otherwise: "This member exists already." },
      writes: [["ZADD", key, score, member]],
    }),
  }),
};

const EQUALS = utf8Bytes("=");
const GAP = utf8Bytes("  ");

function streamPages(key: Uint8Array, start: Uint8Array, isDescending = false, rowsMax = PAGE_ROWS): ReadPage<Element> {
  const [name, first, last] = isDescending ? ["XREVRANGE", "+", "-"] : ["XRANGE", "-", "+"];
  const range = [name, key, start.length === 0 ? first : start, last];
  return async (caller) => {
    // One more entry is read, to learn where the next page starts.
    const read = (rows: number, limited: Caller) => limited.call([...range, "COUNT", `${rows + 1}`]);
    const [reply, pageRows] = await readFitting(caller, rowsMax, read);
    const entries = reply as [Uint8Array, RespValue][];
    const rows = entries.slice(0, pageRows).map(([id, fields]) => {
      const parts = pairsIn(fields).flatMap(([name, value]) => [GAP, name, EQUALS, value]);
      return {
        cells: [latin1(id), timeOfId(latin1(id)), joined(parts.slice(1))],
        remove: { writes: [["XDEL", key, id]] },
      };
    });
    const following = entries[pageRows]?.[0];
    return { rows, next: following && streamPages(key, following, isDescending, pageRows) };
  };
}

const stream: Collection = {
  element: ["entry", "entries"],
  length: "XLEN",
  isOrdered: true,
  columns: ["ID", "Time", "Fields"],
  minor: [2],
  searches: { "Start at ID": streamPages },
  add: (key) => ({
    fields: fieldsOf({ ID: "*", Field: EMPTY, Value: EMPTY }),
    change: (values) => ({ writes: [["XADD", key, ...values]] }),
  }),
};

/** By the reply of TYPE. */
export const COLLECTIONS: ReadonlyMap<string, Collection> = new Map(Object.entries({ hash, list, set, zset, stream }));
