/** The commands that list keys, describe one, and change a key as a whole or as a string. */
import { BLOOM_TYPE, newFilterForm } from "./bloom.ts";
import { latin1, leading } from "./bytes.ts";
import type { Change, Check } from "./changes.ts";
import { COLLECTIONS } from "./collections.ts";
import { type Caller, type Command, isDenial, type ReadPage, scanPages } from "./commands.ts";
import { type Decoded, decodeValue } from "./decoding.ts";
import { type Expiry, expiryOf, secondsLeft } from "./expiry.ts";
import { counted, size } from "./format.ts";
import { EDITED_BYTES_MAX, type Form, fieldsOf, seconds } from "./forms.ts";
import { JSON_TYPE, newDocumentForm } from "./json-tree.ts";
import { nameOf, patternOf } from "./patterns.ts";

const EMPTY = new Uint8Array(0);

interface KeyType {
  readonly label: string;
  /** The command that returns a value's length, up to the key. */
  readonly length: Command;
  /** What the length counts, if not bytes. */
  readonly element?: readonly [one: string, many: string];
  create(key: Uint8Array): Form;
}

const newStringForm = (key: Uint8Array): Form => ({
  fields: fieldsOf({ Value: EMPTY }),
  change: ([value = EMPTY]) => ({ writes: [["SET", key, value]] }),
});

/** By the reply of TYPE. */
const KEY_TYPES = new Map<string, KeyType>([
  ["string", { label: "string", length: ["STRLEN"], create: newStringForm }],
  ...[...COLLECTIONS].map(
    ([label, { length, element, add }]) => [label, { label, length: [length], element, create: add }] as const,
  ),
  [JSON_TYPE, { label: "JSON", length: ["JSON.DEBUG", "MEMORY"], create: newDocumentForm }],
  [BLOOM_TYPE, { label: "Bloom filter", length: ["BF.CARD"], element: ["item", "items"], create: newFilterForm }],
]);

export const TYPES: readonly string[] = [...KEY_TYPES.keys()];
export const typeLabel = (type: string): string => KEY_TYPES.get(type)?.label ?? type;

export interface KeyRow {
  readonly key: Uint8Array;
  readonly type: string;
}

const NO_ACCESS = "no access";

/** SCAN also lists the keys that the user may not read. */
async function typeOf(caller: Caller, key: Uint8Array): Promise<string> {
  try {
    return (await caller.call(["TYPE", key])) as string;
  } catch (error) {
    if (isDenial(error)) return NO_ACCESS;
    throw error;
  }
}

/** An empty `type` accepts all types. */
export async function hasKey(caller: Caller, key: Uint8Array, type: string): Promise<boolean> {
  const found = await typeOf(caller, key);
  return type === "" ? found !== "none" && found !== NO_ACCESS : found === type;
}

const byName = new Intl.Collator("en", { numeric: true });

/** An empty `type` selects all types. */
export const keyPages = (search: string, type: string): ReadPage<KeyRow> =>
  scanPages({
    command: ["SCAN"],
    prefix: nameOf(search),
    pattern: patternOf(search),
    ...(type !== "" && { options: ["TYPE", type], isFiltered: true }),
    async rowsOf(keys, caller) {
      const sorted = [...new Map(keys.map((key) => [latin1(key), key]))].sort(([a], [b]) => byName.compare(a, b));
      const rows = await Promise.all(sorted.map(async ([, key]) => ({ key, type: await typeOf(caller, key) })));
      return rows.filter((row) => row.type !== "none");
    },
    has: (key, caller) => hasKey(caller, key, type),
  });

export interface KeyFacts {
  /** `none` if the key does not exist. */
  readonly type: string;
  readonly expiry: Expiry;
  /** The number of bytes or elements. */
  readonly length: number;
}

export async function describeKey(caller: Caller, key: Uint8Array): Promise<KeyFacts> {
  const read = ["PEXPIRETIME", key];
  const commands = [["TYPE", key], read, ["PTTL", key]];
  const [type, time, ttlMs] = (await Promise.all(commands.map((one) => caller.call(one)))) as [string, number, number];
  const expiry = expiryOf(Number(ttlMs), "The TTL", read, time);
  const measure = KEY_TYPES.get(type)?.length;
  const length = measure === undefined ? 0 : Number(await caller.call([...measure, key]));
  return { type, expiry, length };
}

export function describeLength({ type, length }: Pick<KeyFacts, "type" | "length">): string {
  const element = KEY_TYPES.get(type)?.element;
  return element ? counted(length, ...element) : size(length);
}

const typeCheck = (key: Uint8Array, type: string): Check => ({
  read: ["TYPE", key],
  reply: type,
  label: "The key",
  shown: (found) => (found === "none" ? undefined : `a ${typeLabel(found as string)}`),
});

/** A change of the whole key checks its facts, and with `shown` the part of its value that the user sees. */
function changeOfKey(key: Uint8Array, facts: KeyFacts, shown: readonly Check[], write: Command): Change {
  const { type, length, expiry } = facts;
  const measure = KEY_TYPES.get(type)?.length;
  const lengthCheck = measure && {
    read: [...measure, key],
    reply: length,
    label: "The size",
    shown: (found: unknown) => describeLength({ type, length: Number(found) }),
  };
  const checks = [typeCheck(key, type), expiry.check, ...shown, ...(lengthCheck ? [lengthCheck] : [])];
  return { checks, writes: [write], onConflict: "force" };
}

export const removalOfKey = (key: Uint8Array, facts: KeyFacts, shown: readonly Check[]): Change =>
  changeOfKey(key, facts, shown, ["UNLINK", key]);

export function ttlForm(key: Uint8Array, facts: KeyFacts, shown: readonly Check[]): Form {
  const shownTtl = secondsLeft(facts.expiry);
  return {
    fields: fieldsOf({ "TTL in seconds": shownTtl }),
    change([ttl = EMPTY]) {
      // The TTL runs on while the form is open, so writing the same number would extend it.
      if (latin1(ttl) === shownTtl) return { checks: [typeCheck(key, facts.type), facts.expiry.check], writes: [] };
      return changeOfKey(key, facts, shown, ttl.length === 0 ? ["PERSIST", key] : ["EXPIRE", key, seconds(ttl)]);
    },
  };
}

/** The form that creates a key has the name as its first field. */
export function newKeyForm(type: string): Form {
  const rest = (KEY_TYPES.get(type) as KeyType).create;
  return {
    fields: [...fieldsOf({ Key: EMPTY }), ...rest(EMPTY).fields],
    change: ([key = EMPTY, ...values]) => ({
      checks: [{ read: ["EXISTS", key], reply: 0, label: "The key", otherwise: "This key exists already." }],
      writes: rest(key).change(values).writes,
    }),
  };
}

export const STRING_PAGE_BYTES: number = 64 * 1024;

export interface StringPart {
  readonly offset: number;
  readonly bytes: Uint8Array;
  /** The whole string, if it has a known format and is short enough to be edited as a whole. */
  readonly decoded: Decoded | undefined;
  readonly edit: Form;
  /** Fails if the part has changed. */
  readonly check: Check;
}

/** Each page has one part. A string of up to EDITED_BYTES_MAX is edited as a whole, and a longer one part by part. */
export function stringPages(key: Uint8Array, start: string): ReadPage<StringPart> {
  return async (caller) => {
    if (!/^\d{0,10}$/.test(start)) throw new Error("The offset must be a whole number.");
    const offset = Number(start);
    // One more byte is read, to learn whether the string goes on.
    const range = (from: number, length: number): Command => ["GETRANGE", key, `${from}`, `${from + length}`];
    const isShort = Number(await caller.call(["STRLEN", key])) <= EDITED_BYTES_MAX;
    const read = isShort ? range(0, EDITED_BYTES_MAX) : range(offset, STRING_PAGE_BYTES);
    const reply = (await caller.call(read)) as Uint8Array;
    if (reply.length > EDITED_BYTES_MAX) throw new Error("The string has grown in the meantime. Refresh.");
    const rest = isShort ? reply.subarray(offset) : reply;
    const bytes = leading(rest, STRING_PAGE_BYTES);
    const isLast = rest.length === bytes.length;
    const check = { read, reply, label: isShort ? "The value" : "This part of the value" };
    const guarded = { checks: [typeCheck(key, "string"), check], onConflict: "overwrite" } as const;
    const edit: Form = {
      fields: fieldsOf({ Value: isShort ? reply : bytes }),
      change([next = EMPTY]) {
        if (isShort) return { ...guarded, writes: [["SET", key, next, "KEEPTTL"]] };
        if (next.length < bytes.length || (next.length > bytes.length && !isLast)) {
          throw new Error(`This part of a long string must keep its ${bytes.length} bytes, but has ${next.length}.`);
        }
        return { ...guarded, writes: [["SETRANGE", key, `${offset}`, next]] };
      },
    };
    const decoded = isShort ? await decodeValue(reply) : undefined;
    return {
      rows: [{ offset, bytes, decoded, edit, check }],
      next: isLast ? undefined : stringPages(key, `${offset + bytes.length}`),
    };
  };
}
