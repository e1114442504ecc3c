import { type RespConnection, RespError } from "@sherd/client";
import { expect } from "vitest";
import type { Sink } from "../../packages/server/src/transfer/data/index.ts";
import { digestOf } from "../../packages/server/src/transfer/data/types/table.ts";

const many = (count: number, item: (at: number) => string[]): string[] =>
  Array.from({ length: count }, (_, at) => item(at)).flat();

/**
 * Writes every type in each of its stored forms: in the head row, in a tree of pages, with overflow pages, and with
 * unlinked pages. `size` is the number of elements in the large values.
 */
export async function writeEveryType(node: RespConnection, size: number, nowMs = Date.now()): Promise<void> {
  const expiryMs = String(nowMs + 86_400_000);
  const commands: (string | Uint8Array)[][] = [
    ["SET", "plain", "value", "PXAT", expiryMs],
    ["SET", Buffer.of(0, 255, 10), Buffer.of(255, 0)],
    ["SET", "", ""],
    ["SETRANGE", "sparse", String(size * 1_000), "end"],
    ["SET", "paged", many(size, (at) => [`${at}`.padEnd(20, ".")]).join("")],
    ["APPEND", "paged", "!"],
  ];
  for (const [form, count, width] of [
    ["small", 3, 1],
    ["long", 3, 2_000],
    ["large", size, 12],
  ] as const) {
    const text = (at: number): string => `${at}`.padEnd(at % 100 === 99 ? 1_500 : width, "x");
    const stream = `stream:${form}`;
    commands.push(
      ["HSET", `hash:${form}`, ...many(count, (at) => [text(at), text(at + 1)])],
      ["HPEXPIREAT", `hash:${form}`, expiryMs, "FIELDS", "1", text(1)],
      ["SADD", `set:${form}`, ...many(count, (at) => [text(at)])],
      ["ZADD", `zset:${form}`, "-inf", "low", "inf", "high", ...many(count, (at) => [`${at / 7 - 3}`, text(at)])],
      ["RPUSH", `list:${form}`, ...many(count, (at) => [text(at)])],
      ["LTRIM", `list:${form}`, String(count >> 1), "-1"],
      ["PEXPIREAT", `list:${form}`, expiryMs],
      ...Array.from({ length: Math.ceil(count / 4) + 2 }, (_, at) => ["XADD", stream, `${at + 1}-9`, "f", text(at)]),
      ...["one", "two", "three"].map((group) => ["XGROUP", "CREATE", stream, group, "0"]),
      ["XGROUP", "CREATECONSUMER", stream, "one", "idle"],
      ["XREADGROUP", "GROUP", "one", "ann", "COUNT", "2", "STREAMS", stream, ">"],
      ["XREADGROUP", "GROUP", "one", "bob", "STREAMS", stream, ">"],
      ["XREADGROUP", "GROUP", "two", "ann", "STREAMS", stream, ">"],
      ["XDEL", stream, "2-9"],
    );
  }
  commands.push(["XGROUP", "CREATE", "stream:empty", "group", "$", "MKSTREAM"]);
  const replies = await Promise.all(commands.map((command) => node.call(command)));
  expect(replies.filter((reply) => reply instanceof RespError)).toEqual([]);
}

/** Returns a sorted line for each key that `read` gives to its sink, with the key's TTL and a digest of its value. */
export async function contentsOf(read: (sink: Sink) => Promise<unknown>): Promise<string[]> {
  const lines: string[] = [];
  await read({
    leaveOut: (key) => Promise.reject(new Error(key.reason)),
    async take(records) {
      for (const { database, key, value, expiresAtMs } of records)
        lines.push(`${database} ${Buffer.from(key).toString("latin1")} ${expiresAtMs} ${digestOf(value, 0)}`);
    },
  });
  return lines.sort();
}
