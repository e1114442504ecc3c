import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { Redis } from "ioredis";
import { expect } from "vitest";

/** Values are slices of this text, which hardly compresses. */
const POOL = createHash("shake256", { outputLength: 3 << 20 })
  .update("values")
  .digest("base64");
const ELEMENT_BYTES = 256;
/** Most keys have this many elements, and one in `LARGE_EVERY` has enough for many pages. */
const ELEMENTS = 16;
const LARGE_ELEMENTS = 1_024;
const LARGE_EVERY = 61;
const DATABASES = [0, 0, 0, 0, 0, 1, 15] as const;
const EXPIRES_AT_MS = 4_000_000_000_000;
const IN_FLIGHT_BYTES: number = 2 * 1024 * 1024;
const SCRIPT = "return redis.call('type', KEYS[1]).ok";

type Command = readonly [name: string, ...args: (string | number)[]];

/** The commands that create a key, and reads with their expected replies. */
interface Recipe {
  readonly writes: readonly Command[];
  readonly reads: readonly (readonly [Command, unknown])[];
}

/** Each kind also looks single members up, because a wrong hash seed does not show in a listing. */
const KINDS: readonly ((key: string, values: readonly string[], names: readonly string[]) => Recipe)[] = [
  (key, values) => ({ writes: [["SET", key, values.join("")]], reads: [[["GET", key], values.join("")]] }),
  (key, values) => ({
    writes: [["SET", key, values.join(""), "PXAT", EXPIRES_AT_MS]],
    reads: [
      [["GET", key], values.join("")],
      [["PEXPIRETIME", key], EXPIRES_AT_MS],
    ],
  }),
  (key, values, names) => ({
    writes: [
      ["HSET", key, ...names.flatMap((name, at) => [name, values[at] as string])],
      ["HPEXPIREAT", key, EXPIRES_AT_MS, "FIELDS", 1, "1-0"],
    ],
    reads: [
      [["HMGET", key, ...names], values],
      [["HLEN", key], names.length],
      [
        ["HPEXPIRETIME", key, "FIELDS", 2, "1-0", "2-0"],
        [EXPIRES_AT_MS, -1],
      ],
    ],
  }),
  (key, values) => ({
    writes: [
      ["RPUSH", key, ...values],
      ["PEXPIREAT", key, EXPIRES_AT_MS],
    ],
    reads: [
      [["LRANGE", key, 0, -1], values],
      [["PEXPIRETIME", key], EXPIRES_AT_MS],
    ],
  }),
  (key, values) => ({
    writes: [["SADD", key, ...values]],
    reads: [
      [["SMISMEMBER", key, ...values], values.map(() => 1)],
      [["SCARD", key], values.length],
    ],
  }),
  (key, values) => ({
    writes: [["ZADD", key, ...values.flatMap((value, at) => [at, value])]],
    reads: [
      [["ZRANGE", key, 0, -1], values],
      [
        ["ZMSCORE", key, ...values.slice(0, 4)],
        ["0", "1", "2", "3"],
      ],
    ],
  }),
  (key, values, ids) => {
    const entries = Array.from({ length: values.length / 4 }, (_, at) => values.slice(4 * at, 4 * at + 4));
    return {
      writes: [
        ...entries.map((fields, at): Command => ["XADD", key, ids[at] as string, ...fields]),
        ["XGROUP", "CREATE", key, "group", "0"],
        ["XREADGROUP", "GROUP", "group", "consumer", "COUNT", 2, "STREAMS", key, ">"],
      ],
      reads: [
        [["XRANGE", key, "-", "+"], entries.map((fields, at) => [ids[at], fields])],
        [
          ["XPENDING", key, "group"],
          [2, "1-0", "2-0", [["consumer", "2"]]],
        ],
      ],
    };
  },
  (key, values) => ({
    writes: [["SETBIT", key, values.length * ELEMENT_BYTES * 8 - 1, 1]],
    reads: [[["BITPOS", key, 1], values.length * ELEMENT_BYTES * 8 - 1]],
  }),
];

const elementsOf = (number: number): number => (number % LARGE_EVERY === 0 ? LARGE_ELEMENTS : ELEMENTS);
const bytesOf = (number: number): number => elementsOf(number) * ELEMENT_BYTES;

function recipeOf(number: number): Recipe {
  const start = (number * 7_919) % (POOL.length / 2);
  const values = Array.from({ length: elementsOf(number) }, (_, at) =>
    POOL.slice(start + at * ELEMENT_BYTES, start + (at + 1) * ELEMENT_BYTES),
  );
  const names = values.map((_, at) => `${at + 1}-0`);
  return (KINDS[number % KINDS.length] as (typeof KINDS)[number])(`data:${number}`, values, names);
}

/** Keys of all types in three databases, and a script. Nothing changes them after `write`. */
export class DataSet {
  /** The size of the values. */
  readonly bytes: number;
  readonly #count: number;

  constructor(bytesMin: number) {
    let [count, bytes] = [0, 0];
    for (; bytes < bytesMin; count += 1) bytes += bytesOf(count);
    this.bytes = bytes;
    this.#count = count;
  }

  #numbersIn(database: number): number[] {
    const all = Array.from({ length: this.#count }, (_, number) => number);
    return all.filter((number) => DATABASES[number % DATABASES.length] === database);
  }

  keysIn(database: number): string[] {
    return this.#numbersIn(database).map((number) => `data:${number}`);
  }

  async write(redis: Redis): Promise<void> {
    await redis.script("LOAD", SCRIPT);
    await this.#forEach(redis, ({ writes }) => writes.map(([name, ...args]) => redis.call(name, args)));
  }

  async verify(redis: Redis): Promise<void> {
    await this.#forEach(redis, ({ reads }) =>
      reads.map(async ([[name, ...args], expected]) => {
        const reply = await redis.call(name, args);
        if (!isDeepStrictEqual(reply, expected)) expect(reply, `${name} ${args[0]}`).toEqual(expected);
      }),
    );
    const sha = createHash("sha1").update(SCRIPT).digest("hex");
    const absent = Array.from({ length: 64 }, (_, at) => `absent:${at}`);
    expect(await Promise.all(absent.map((key) => redis.evalsha(sha, 1, key)))).toEqual(absent.map(() => "none"));
  }

  /** Leaves the connection in database 0. */
  async #forEach(redis: Redis, send: (recipe: Recipe) => Promise<unknown>[]): Promise<void> {
    for (const database of [...new Set(DATABASES)].reverse()) {
      await redis.select(database);
      let [inFlight, bytes]: [Promise<unknown>[], number] = [[], 0];
      for (const number of this.#numbersIn(database)) {
        inFlight.push(...send(recipeOf(number)));
        bytes += bytesOf(number);
        if (bytes < IN_FLIGHT_BYTES) continue;
        await Promise.all(inFlight);
        [inFlight, bytes] = [[], 0];
      }
      await Promise.all(inFlight);
    }
  }
}
