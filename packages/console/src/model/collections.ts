/** For each type of collection: how its elements are read in pages, and the forms and commands that change them. */
import type { RespValue } from "@sherd/client/protocol";
import { bytesEqual, joined, latin1, latin1Bytes, preview, spelledOut, utf8Bytes } from "./bytes.ts";
import type { Change, Check } from "./changes.ts";
import {
  bytesIn,
  type Caller,
  type Command,
  PAGE_ROWS,
  pairsIn,
  type ReadPage,
  readFitting,
  scanPages,
} from "./commands.ts";
import { expiryOf, secondsLeft } from "./expiry.ts";
import { timeOfId } from "./format.ts";
import { type Form, fieldsOf, seconds } from "./forms.ts";

export interface Element {
  readonly cells: readonly (Uint8Array | string)[];
  /** The last column counts down to this time on the browser's clock. */
  readonly expiresAtMs?: number | undefined;
  /** Undefined if the element cannot be changed. */
  readonly edit?: () => Form;
  /** Its checks cover all that the row shows. */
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
const LABEL_BYTES = 40;
const named = (what: string, name: Uint8Array): string => `${what} ${spelledOut(preview(name, LABEL_BYTES))}`;
const absent = (read: Command, reply: 0 | null, what: string): Check[] => [
  { read, reply, label: what, otherwise: `This ${what} exists already.` },
];

const setField = (key: Uint8Array, field: Uint8Array, value: Uint8Array, ttl: Uint8Array): Command =>
  ttl.length === 0 ? ["HSET", key, field, value] : ["HSETEX", key, "EX", seconds(ttl), "FIELDS", "1", field, value];

async function hashElements(key: Uint8Array, fields: Uint8Array[], caller: Caller): Promise<Element[]> {
  const values = (await caller.call(["HMGET", key, ...fields])) as (Uint8Array | null)[];
  const ofAll = (name: string) =>
    caller.call([name, key, "FIELDS", `${fields.length}`, ...fields]) as Promise<number[]>;
  const [times, ttls] = await Promise.all([ofAll("HPEXPIRETIME"), ofAll("HTTL")]);
  return fields.flatMap((field, at): Element[] => {
    const value = values[at] ?? null;
    if (value === null) return [];
    const read = ["HPEXPIRETIME", key, "FIELDS", "1", field];
    const expiry = expiryOf(Number(ttls[at]) * 1_000, named("The TTL of", field), read, [times[at] as number]);
    const check = { read: ["HGET", key, field], reply: value, label: named("The field", field) };
    const edit = (): Form => {
      const shownTtl = secondsLeft(expiry);
      return {
        fields: fieldsOf({ Value: value, "TTL in seconds": shownTtl }),
        // The TTL runs on while the form is open, so it is written only if the user has changed it.
        change: ([next = EMPTY, ttl = EMPTY]) => ({
          ...(latin1(ttl) === shownTtl
            ? { checks: [check], writes: [["HSETEX", key, "KEEPTTL", "FIELDS", "1", field, next]] }
            : { checks: [check, expiry.check], writes: [setField(key, field, next, ttl)] }),
          onConflict: "overwrite",
        }),
      };
    };
    const remove: Change = { checks: [check, expiry.check], writes: [["HDEL", key, field]], onConflict: "force" };
    return [{ cells: [field, value, ""], expiresAtMs: expiry.atMs, edit, remove }];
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
      checks: absent(["HEXISTS", key, field], 0, "field"),
      writes: [setField(key, field, value, ttl)],
    }),
  }),
};

function setElement(key: Uint8Array, member: Uint8Array): Element {
  const checks = [
    { read: ["SISMEMBER", key, member], reply: 1, label: named("The member", member), shown: () => undefined },
  ];
  return {
    cells: [member],
    edit: () => ({
      fields: fieldsOf({ Member: member }),
      change: ([next = EMPTY]) => ({
        checks,
        // Adding comes first, because a set that becomes empty loses its TTL.
        writes: [["SADD", key, next], ...(bytesEqual(next, member) ? [] : [["SREM", key, member]])],
      }),
    }),
    remove: { checks, writes: [["SREM", key, member]] },
  };
}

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
  const checks = [{ read: ["LINDEX", key, `${index}`], reply: value, label: `The element at index ${index}` }];
  // No command removes by index, so the element is replaced by a unique marker, which is searched from the nearer end.
  const marker = `removed by the console ${crypto.getRandomValues(new Uint32Array(4)).join("-")}`;
  return {
    cells: [`${index}`, value],
    edit: () => ({
      fields: fieldsOf({ Element: value }),
      change: ([next = EMPTY]) => ({ checks, writes: [["LSET", key, `${index}`, next]], onConflict: "overwrite" }),
    }),
    remove: {
      checks,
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
    return pairs.map(([member, score], at): Element => {
      const checks = [{ read: ["ZSCORE", key, member], reply: score, label: named("The score of", member) }];
      return {
        cells: [`${from + at}`, member, latin1(score)],
        edit: () => ({
          fields: fieldsOf({ Score: latin1(score) }),
          change: ([next = EMPTY]) => ({ checks, writes: [["ZADD", key, next, member]], onConflict: "overwrite" }),
        }),
        remove: { checks, writes: [["ZREM", key, member]], onConflict: "force" },
      };
    });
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
      checks: absent(["ZSCORE", key, member], null, "member"),
      writes: [["ZADD", key, score, member]],
    }),
  }),
};

const EQUALS = utf8Bytes("=");
const GAP = utf8Bytes("  ");
const [SPACE, DOUBLE_QUOTE, SINGLE_QUOTE] = [0x20, 0x22, 0x27];

/**
 * Quotes a name or a value of an entry if it could be mistaken for several. Backslashes are left for the escapes of
 * bytes, so a quotation mark that would end the text is doubled.
 */
function quotedIfNeeded(bytes: Uint8Array): Uint8Array[] {
  const [first = DOUBLE_QUOTE] = bytes;
  const hasSeparator = bytes.some((byte) => byte <= SPACE || byte === EQUALS[0]);
  if (!hasSeparator && first !== DOUBLE_QUOTE && first !== SINGLE_QUOTE) return [bytes];
  const mark = bytes.includes(DOUBLE_QUOTE) && !bytes.includes(SINGLE_QUOTE) ? SINGLE_QUOTE : DOUBLE_QUOTE;
  const inner = bytes.includes(mark) ? latin1Bytes(latin1(bytes).replaceAll('"', '""')) : bytes;
  return [Uint8Array.of(mark), inner, Uint8Array.of(mark)];
}

function streamElement(key: Uint8Array, id: Uint8Array, fields: RespValue): Element {
  const parts = pairsIn(fields).flatMap(([name, value]) => [
    GAP,
    ...quotedIfNeeded(name),
    EQUALS,
    ...quotedIfNeeded(value),
  ]);
  const check: Check = {
    read: ["XRANGE", key, id, id],
    reply: [[id, fields]],
    label: named("The entry", id),
    // An entry cannot change, but a new stream can use its ID.
    shown: (reply) => (bytesIn(reply).length === 0 ? undefined : "another entry with the same ID"),
  };
  return {
    cells: [latin1(id), timeOfId(latin1(id)), joined(parts.slice(1))],
    remove: { checks: [check], writes: [["XDEL", key, id]] },
  };
}

function streamPages(key: Uint8Array, start: Uint8Array, isDescending = false, rowsMax = PAGE_ROWS): ReadPage<Element> {
  const [name, first, last] = isDescending ? ["XREVRANGE", "+", "-"] : ["XRANGE", "-", "+"];
  const range = [name, key, start.length === 0 ? first : start, last];
  return async (caller) => {
    // One more entry is read, to learn where the next page starts.
    const read = (rows: number, limited: Caller) => limited.call([...range, "COUNT", `${rows + 1}`]);
    const [reply, pageRows] = await readFitting(caller, rowsMax, read);
    const entries = reply as [Uint8Array, RespValue][];
    const rows = entries.slice(0, pageRows).map(([id, fields]) => streamElement(key, id, fields));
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
