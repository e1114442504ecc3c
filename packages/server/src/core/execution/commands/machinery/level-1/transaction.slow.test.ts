import { expect, test } from "vitest";
import {
  LEVEL_1,
  LEVEL_1_TRANSACTION_WORK_MAX,
  LEVEL_2_VALUE_BYTES_MAX,
  latin1Bytes,
  NO_PAGING,
  ONE_ENTRY_REQUEST_LIMITS,
  slot,
} from "../../../../base/index.ts";
import {
  type ABORTED,
  type CommandSpec,
  commandByName,
  type Reply,
  TransactionEncoder,
  transactions,
} from "../../index.ts";
import { Rows, shown } from "../../testing/rows.ts";

/** Level 1 must keep accepting and rejecting the same transactions, because later releases also apply its entries. */
class OldRows extends Rows {
  override level = LEVEL_1;

  constructor() {
    super();
    this.pages.paging = NO_PAGING;
  }
}

function blob(lines: readonly string[]): Uint8Array {
  const encoder = new TransactionEncoder();
  for (const line of lines) {
    const [name, ...args] = line.split(" ");
    encoder.add((commandByName(latin1Bytes(name as string)) as CommandSpec).opcode, args.map(latin1Bytes));
  }
  return encoder.finish([]);
}

const exec = (rows: Rows, lines: readonly string[]): Reply | typeof ABORTED | undefined =>
  transactions.grow.run?.(rows, slot(0), [blob(lines)]);

test("replies that are too large in total abort the whole transaction", () => {
  const rows = new OldRows();
  rows.run("set", "large", new Uint8Array(LEVEL_2_VALUE_BYTES_MAX / 2));
  rows.ask("set kept 1");
  const reply = exec(rows, ["del kept", "get large", "get large"]) as Reply;
  expect(shown(reply)).toBe(
    "(error) ERR the transaction's replies exceed 8388608 bytes; nothing was done. Read less at once.",
  );
  expect(rows.ask("get kept")).toBe('"1"');
});

function refusedAsTooCostly(rows: Rows, lines: readonly string[], spec = transactions.grow): void {
  const before = new Map(rows.rows);
  const reply = spec.run?.(rows, slot(0), [blob(lines)]) as Reply;
  expect(shown(reply)).toMatch(/^\(error\) ERR SHERD_TRANSACTION_TOO_COSTLY: /);
  expect(rows.rows).toEqual(before);
}

test("work is bounded though each key counts once as memory: LCS over two short values", () => {
  const rows = new OldRows();
  rows.run("set", "a", new Uint8Array(1_400).fill(1));
  rows.run("set", "b", new Uint8Array(1_400).fill(2));
  const lines = Array.from({ length: 100 }, () => "lcs a b len");
  refusedAsTooCostly(rows, ["set c 1", ...lines]);
  refusedAsTooCostly(rows, lines, transactions.read);
  expect(shown(exec(rows, ["set c 1", ...lines.slice(0, 4)]) as Reply)).toBe(`[OK${" 0".repeat(4)}]`);
});

test.each(["setrange k 0 x", "bitop not d k", "bitcount k", "copy k e replace", "bitfield k set u8 0 1", "persist k"])(
  "work is bounded for any number of %s on a value of the largest size",
  (line) => {
    const rows = new OldRows();
    rows.run("set", "k", new Uint8Array(LEVEL_2_VALUE_BYTES_MAX));
    const most = LEVEL_1_TRANSACTION_WORK_MAX / LEVEL_2_VALUE_BYTES_MAX;
    refusedAsTooCostly(rows, ["set c 1", ...Array.from({ length: most }, () => line)]);
    const allowed = exec(rows, ["set c 1", ...Array.from({ length: most / 2 - 1 }, () => line)]) as Reply;
    expect(allowed.type).toBe("array");
  },
);

test("work is measured on values as earlier commands left them", () => {
  const rows = new OldRows();
  const far = `setrange k ${LEVEL_2_VALUE_BYTES_MAX - 1} x`;
  refusedAsTooCostly(rows, [far, ...Array.from({ length: 40 }, () => "bitcount k")]);
  expect((exec(rows, [far, "del k", ...Array.from({ length: 40 }, () => "bitcount k")]) as Reply).type).toBe("array");
});

test("work: parts of large values cost nothing, and as many commands as there may be are allowed", () => {
  const rows = new OldRows();
  rows.run("set", "k", new Uint8Array(LEVEL_2_VALUE_BYTES_MAX));
  for (const line of ["getbit k 9", "getrange k 5 6", "bitfield_ro k get u8 3", "incr n"]) {
    const reply = exec(rows, [
      "set c 1",
      ...Array.from({ length: ONE_ENTRY_REQUEST_LIMITS.transactionCommandsMax - 1 }, () => line),
    ]) as Reply;
    expect(reply.type, line).toBe("array");
  }
});

test("work: ordinary transactions of the largest size are allowed", () => {
  const keys = (from: number): string =>
    Array.from({ length: (ONE_ENTRY_REQUEST_LIMITS.argumentsMax - 2) / 2 }, (_, n) => `k${from + n} v`).join(" ");
  const sets = Array.from({ length: ONE_ENTRY_REQUEST_LIMITS.transactionCommandsMax }, (_, n) => `set k${n} v ex 100`);
  for (const lines of [[`mset ${keys(0)}`, `mset ${keys(10_000)}`], sets]) {
    expect((exec(new OldRows(), lines) as Reply).type).toBe("array");
  }
});

test("the growth of values is limited, however short the commands are", () => {
  const rows = new OldRows();
  const lines = Array.from({ length: 9 }, (_, n) => `setrange k${n} 8388607 x`);
  expect(shown(exec(rows, lines) as Reply)).toMatch(/^\(error\) ERR the transaction's values may grow by more than/);
  expect(rows.rows.size).toBe(0);
  expect(shown(exec(rows, lines.slice(1)) as Reply)).toMatch(/^\[8388608 /);
});
