import { expect, test } from "vitest";
import { latin1Bytes, REPLY_OBJECTS_MAX } from "../../../base/index.ts";
import { LARGE_REPLY_LIMITS } from "../../admission/index.ts";
import { isParsable } from "../../scripting/reply-parser.ts";
import { Entries, Replica } from "../testing/replica.ts";
import { COMMAND_LIMITS } from "./command-limits.ts";

const MIB = 1024 * 1024;
const MGET_OF_18_MIB = `mget ${"a ".repeat(18).trim()}`;

function replicaAt(level: number, readBytesMax = Number.POSITIVE_INFINITY): Replica {
  const log = new Entries().raise(level);
  log.add(`setrange a ${MIB - 1} x`, "sadd s m");
  const replica = new Replica(1 << 30, { replies: { ...LARGE_REPLY_LIMITS, readBytesMax } });
  replica.apply(log);
  return replica;
}

test("a read has the reply limit of its shard's level, with the same error as before at level 2", () => {
  expect(replicaAt(2).read(MGET_OF_18_MIB)).toBe(
    "(error) ERR values are more than 16777216 bytes together; ask for fewer keys at a time",
  );
  expect(replicaAt(3, 17 * MIB).read(MGET_OF_18_MIB)).toMatch(/more than 17825792 bytes \(.*memoryMib.*\) together/);
});

test("more random members than fit into a reply are refused, not cut off", () => {
  expect(replicaAt(3, 30 * MIB).read("srandmember s -1000000000")).toMatch(/the reply has more than 600000 elements/);
});

test("XINFO STREAM FULL refuses too many pending entries without reading them", () => {
  const log = new Entries().raise();
  const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
  log.add(...upTo(2_000).map((at) => `xadd x ${at + 1}-0 f v`));
  for (const group of upTo(34)) log.add(`xgroup create x g${group} 0`, `xreadgroup group g${group} c streams x >`);
  // Reading all pending entries would exceed the limit on lookups, which has another error.
  const replica = new Replica(1 << 30, {
    replies: { ...LARGE_REPLY_LIMITS, readBytesMax: 30 * MIB },
    command: { ...COMMAND_LIMITS, rowsMax: 40_000 },
  });
  replica.apply(log);
  expect(replica.read("xinfo stream x full count 0")).toMatch(/the reply has more than 600000 elements/);
  expect(replica.read("xinfo stream x full count 2")).not.toContain("(error)");
});

test("a script's reply is parsed only if its elements and texts are bounded", () => {
  const replyOf = (head: string, item: string, count: number): Uint8Array =>
    Buffer.concat([
      latin1Bytes(head),
      Buffer.alloc(item.length * count, item),
      latin1Bytes(head === "+" ? "\r\n" : ""),
    ]);
  const withBulks = (count: number): Uint8Array => replyOf(`*${count}\r\n`, "$2\r\n\r\n\r\n", count);
  expect(isParsable(withBulks(REPLY_OBJECTS_MAX - 1))).toBe(true);
  expect(isParsable(withBulks(REPLY_OBJECTS_MAX))).toBe(false);
  expect(isParsable(replyOf("+", "x", 17 * MIB))).toBe(false);
  expect(isParsable(Buffer.from(`*3\r\n${`+${"x".repeat(6 * MIB)}\r\n`.repeat(3)}`))).toBe(false);
});
