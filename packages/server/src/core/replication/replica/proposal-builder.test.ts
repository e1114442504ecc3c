import { expect, test } from "vitest";
import { ENTRY_COST_MAX, latin1Bytes, slot } from "../../base/index.ts";
import { type CommandSpec, commandByName } from "../../execution/commands/index.ts";
import { ENTRY_BYTES_TARGET, ProposalBuilder } from "./proposal-builder.ts";

function add(builder: ProposalBuilder, line: string): void {
  const [name, ...texts] = line.split(" ");
  const args = texts.map(latin1Bytes);
  const spec = commandByName(latin1Bytes(name as string)) as CommandSpec;
  builder.add(
    { spec, args, slot: slot(0), redirect: false, allowStale: false, complete: () => undefined },
    args,
    {
      monotonicMs: () => 1,
      timeMs: () => 1,
    },
    false,
    false,
    0,
  );
}

test("small commands share an entry", () => {
  const builder = new ProposalBuilder(() => 0);
  for (let n = 0; n < 1000; n += 1) add(builder, `setrange k${n} 1 x`);
  expect(builder.take(1)).toHaveLength(1);
  expect(builder.bytes).toBeLessThan(100);
});

test("a backlog of small commands is split into entries that fit into the WAL's records", () => {
  const recordBytesMax = 56_000;
  const builder = new ProposalBuilder(() => 0, undefined, recordBytesMax);
  for (let n = 0; n < 23; n += 1) add(builder, `set k ${"x".repeat(3_000)}`);
  const proposals = builder.take(1);
  expect(proposals.flatMap(({ requests }) => requests)).toHaveLength(23);
  for (const { data } of proposals) expect(data.length).toBeLessThan(recordBytesMax);
});

test("an entry's size includes the values that its short commands create", () => {
  for (const line of ["setrange k 10000 x", "setbit k 80000 1", "bitfield k set u8 80000 1"]) {
    const builder = new ProposalBuilder(() => 0);
    for (let n = 0; n < 30; n += 1) add(builder, line);
    expect(builder.bytes, line).toBeGreaterThan(30 * 10_000);
    expect(builder.take(1), line).toHaveLength(2);
    expect(builder.bytes, line).toBeLessThan(100);
  }
});

test("an entry is closed before its estimated cost exceeds the limit", () => {
  const part = ENTRY_COST_MAX / 4;
  const builder = new ProposalBuilder(
    (_, [key, suffix]) => (suffix?.length ?? 0) * ((key?.length ?? 0) > 1 ? 8 : 1) * part,
  );
  // Each appended byte costs a quarter of an entry's limit. A write that does not fit starts a new entry, and a write
  // above the limit gets its own.
  for (const line of ["append a x", "append b xx", "append c x", "append d x", "append large x", "append e x"]) {
    add(builder, line);
  }
  expect(builder.commands).toBe(6);
  expect(builder.take(1).map(({ requests }) => requests.length)).toEqual([3, 1, 1, 1]);
  // The cost of the previous entry does not count.
  for (let n = 0; n < 4; n += 1) add(builder, "append a x");
  expect(builder.take(1)).toHaveLength(1);
});

test("taking entries one by one frees their capacity", () => {
  const builder = new ProposalBuilder(() => 0);
  for (let n = 0; n < 4; n += 1) add(builder, `set k ${"x".repeat(ENTRY_BYTES_TARGET / 2)}`);
  expect(builder.bytes).toBeGreaterThan(2 * ENTRY_BYTES_TARGET);
  expect(builder.takeFirst(1).requests).toHaveLength(2);
  expect(builder.bytes).toBeLessThan(2 * ENTRY_BYTES_TARGET);
  expect(builder.takeFirst(1).requests).toHaveLength(2);
  expect(builder.empty).toBe(true);
  expect(builder.bytes).toBeLessThan(100);
});
