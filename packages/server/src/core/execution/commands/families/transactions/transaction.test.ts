import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import fc from "fast-check";
import { expect, test } from "vitest";
import { crc32, LEVEL_2_VALUE_BYTES_MAX, latin1Bytes, ONE_ENTRY_REQUEST_LIMITS, slot } from "../../../../base/index.ts";
import {
  ABORTED,
  type CommandSpec,
  commandByName,
  commandByOpcode,
  keysOf,
  NIL_ARRAY,
  type Reply,
  shardCommandOf,
  TransactionEncoder,
  transactions,
  validateCommand,
} from "../../index.ts";
import { runHandler } from "../../machinery/runtime/abort.ts";
import { bitfields, bitmaps, counters, keys, strings } from "../../testing/random-commands.ts";
import { Rows, shown } from "../../testing/rows.ts";
import { type Handler } from "../../types.ts";

const bytes = latin1Bytes;
const specOf = (name: string): CommandSpec => commandByName(bytes(name)) as CommandSpec;

/** Encodes the argument of an EXEC from command lines, and from watched keys with their versions. */
function blob(lines: readonly string[], watched: Readonly<Record<string, number>> = {}): Uint8Array {
  const encoder = new TransactionEncoder(ONE_ENTRY_REQUEST_LIMITS);
  for (const line of lines) {
    const [name, ...args] = line.split(" ");
    expect(encoder.add(specOf(name as string).opcode, args.map(bytes))).toBe(true);
  }
  return encoder.finish(Object.entries(watched).map(([key, version]) => ({ key: bytes(key), version })));
}

const exec = (rows: Rows, lines: readonly string[], watched?: Readonly<Record<string, number>>) =>
  runHandler(transactions.grow.run as Handler, rows, slot(0), [blob(lines, watched)]);

test("opcodes are on disk: they never change", () => {
  const { read, write, grow, watch } = transactions;
  expect([read.opcode, write.opcode, grow.opcode, watch.opcode]).toEqual([200, 201, 202, 203]);
  for (const spec of Object.values(transactions)) expect(commandByOpcode(spec.opcode)).toBe(spec);
});

test("commands of a transaction see the writes of earlier ones, and a failing command rolls nothing back", () => {
  const rows = new Rows();
  rows.ask("set text abc");
  const reply = exec(rows, [
    "set a 1",
    "get a",
    "rename none b",
    "append a 2",
    "del text",
    "exists a text",
    "getdel a",
  ]);
  expect(shown(reply as Reply)).toBe('[OK "1" (error) ERR no such key 2 1 1 "12"]');
  expect(rows.rows.size).toBe(0);
});

test("a reply outlives the bytes that the transaction came in", () => {
  const argument = blob(["set a before", "get a"]);
  const reply = runHandler(transactions.grow.run as Handler, new Rows(), slot(0), [argument]) as Reply;
  argument.fill(0x78);
  expect(shown(reply)).toBe('[OK "before"]');
});

test("property: commands have the same replies and effects in a transaction as alone, even if they edit in place", () => {
  const command = fc.oneof(
    strings,
    counters,
    keys,
    { weight: 3, arbitrary: bitmaps },
    { weight: 3, arbitrary: bitfields },
  );
  fc.assert(
    fc.property(fc.array(command, { minLength: 2, maxLength: 30 }), (commands) => {
      const single = new Rows();
      const together = new Rows();
      const encoder = new TransactionEncoder(ONE_ENTRY_REQUEST_LIMITS);
      const answers: string[] = [];
      for (const [name, ...args] of commands) {
        const given = args.map(bytes);
        const spec = shardCommandOf(specOf(name as string), given);
        if (typeof validateCommand(spec, given) !== "number") continue;
        encoder.add(spec.opcode, given);
        answers.push(shown(single.run(name as string, ...given) as Reply));
      }
      if (encoder.count === 0) return;
      const reply = runHandler(transactions.grow.run as Handler, together, slot(0), [encoder.finish([])]) as Reply;
      expect(reply.type === "array" ? reply.items.map(shown) : reply).toEqual(answers);
      // Comparing values of 8 MiB would take half a minute.
      const [rows, expected] = [together, single].map((each) =>
        Object.fromEntries(
          Array.from(each.rows, ([key, row]) => [key, { ...row, payload: [row.payload.length, crc32(row.payload)] }]),
        ),
      );
      expect(rows).toEqual(expected);
    }),
    { numRuns: 300 },
  );
});

test("a watched key with another version aborts the transaction; a missing key has version 0", () => {
  const rows = new Rows();
  rows.version = 5;
  rows.ask("set a 1");
  const versions = runHandler(transactions.watch.run as Handler, rows, slot(0), [bytes("a"), bytes("none")]) as Reply;
  expect(shown(versions)).toBe("[5 0]");
  rows.version = 8;
  expect(exec(rows, ["set a 2"], { a: 4 })).toBe(NIL_ARRAY);
  expect(exec(rows, ["set a 2"], { a: 5, none: 6 })).toBe(NIL_ARRAY);
  expect(exec(rows, ["set a 2"], { a: 0 })).toBe(NIL_ARRAY);
  expect(rows.ask("get a")).toBe('"1"');
  expect(shown(exec(rows, ["set a 2", "set a 3"], { a: 5, none: 0 }) as Reply)).toBe("[OK OK]");
  expect(rows.ask("get a")).toBe('"3"');
  expect(rows.rows.get("a")?.version).toBe(8);
});

test("an expired key counts as missing for WATCH, for EXEC, and inside the transaction", () => {
  const rows = new Rows();
  rows.nowMs = 1000;
  rows.ask("set a 1 px 100");
  rows.nowMs = 1100;
  expect(exec(rows, ["set b 1"], { a: 7 })).toBe(NIL_ARRAY);
  expect(shown(exec(rows, ["get a", "setnx a 2", "pexpireat a 1100", "get a"], { a: 0 }) as Reply)).toBe(
    "[(nil) 1 1 (nil)]",
  );
});

test("a transaction has no effect before every row is in memory", () => {
  const rows = new Rows();
  rows.absent.add("gone");
  expect(exec(rows, ["set a 1", "get gone"])).toBe(ABORTED);
  expect(exec(rows, ["set a 1"], { gone: 1 })).toBe(ABORTED);
  expect(rows.rows.size).toBe(0);
  expect(keysOf(transactions.grow, [blob(["set a 1", "mset b 1 c 2"], { w: 1 })])).toEqual(
    ["w", "a", "b", "c"].map(bytes),
  );
});

test("a forwarded transaction is validated as strictly as a queued one", () => {
  const text = (spec: CommandSpec, argument: Uint8Array): unknown =>
    (validateCommand(spec, [argument]) as { text: string }).text;
  expect(validateCommand(transactions.grow, [blob(["set foo 1", "get foo"])])).toBe(12182);
  expect(validateCommand(transactions.read, [blob(["get foo"], { "{foo}x": 3 })])).toBe(12182);
  expect(validateCommand(transactions.read, [blob([], { foo: 3 })])).toBe(12182);
  expect(text(transactions.grow, blob(["get foo", "get bar"]))).toMatch(/^Keys in request don't hash/);
  expect(text(transactions.grow, blob(["get foo"], { bar: 1 }))).toMatch(/^Keys in request don't hash/);
  expect(text(transactions.grow, blob(["get"]))).toBe("wrong number of arguments for 'get' command");
  expect(text(transactions.grow, blob(["set foo 1 NX XX"]))).toBe("syntax error");
  expect(text(transactions.read, blob(["set foo 1"]))).toBe("malformed transaction");
  expect(text(transactions.grow, blob([]))).toBe("malformed transaction");
  const nested = new TransactionEncoder(ONE_ENTRY_REQUEST_LIMITS);
  nested.add(transactions.grow.opcode, [blob(["set foo 1"])]);
  expect(text(transactions.grow, nested.finish([]))).toBe("malformed transaction");
  const whole = blob(["set foo 1"], { foo: 3 });
  for (let end = 0; end < whole.length; end += 1) {
    expect(text(transactions.grow, whole.subarray(0, end))).toBe("malformed transaction");
  }
  expect(text(transactions.grow, new Uint8Array([...whole, 0]))).toBe("malformed transaction");
});

test("the size of a transaction is limited", () => {
  const encoder = new TransactionEncoder(ONE_ENTRY_REQUEST_LIMITS);
  for (let n = 0; n < ONE_ENTRY_REQUEST_LIMITS.transactionCommandsMax; n += 1)
    expect(encoder.add(1, [bytes("k")])).toBe(true);
  expect(encoder.add(1, [bytes("k")])).toBe(false);
  expect(
    new TransactionEncoder(ONE_ENTRY_REQUEST_LIMITS).add(2, [bytes("k"), new Uint8Array(LEVEL_2_VALUE_BYTES_MAX)]),
  ).toBe(true);
  expect(
    new TransactionEncoder(ONE_ENTRY_REQUEST_LIMITS).add(2, [
      new Uint8Array(ONE_ENTRY_REQUEST_LIMITS.transactionBytesMax),
    ]),
  ).toBe(false);
});

test("the bytes of a transaction are those of the golden file", () => {
  const golden = fileURLToPath(new URL("../../golden/transaction.hex", import.meta.url));
  const hex = Buffer.from(blob(["set foo bar", "get foo"], { foo: 12, "{foo}none": 0 })).toString("hex");
  if (process.env["UPDATE_GOLDEN"] === "1") writeFileSync(golden, `${hex}\n`);
  expect(`${hex}\n`).toBe(readFileSync(golden, "utf8"));
});
