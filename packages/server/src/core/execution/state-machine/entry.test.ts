import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import fc from "fast-check";
import { expect, test } from "vitest";
import { SherdError, slot, utf8Bytes, withDatabaseNumber } from "../../base/index.ts";
import { EntryDecoder, EntryEncoder, NO_PIPELINE, PIPELINE_ID_MAX, type SessionHeader } from "./entry.ts";

const golden = fileURLToPath(new URL("golden/entry.hex", import.meta.url));
const sessionHeader: SessionHeader = { session: 8193, sequence: 7, ackedBelow: 5 };

function decode(bytes: Uint8Array) {
  const decoder = new EntryDecoder();
  decoder.open(bytes, "shard 1, index 1");
  const commands = [];
  while (decoder.next()) commands.push({ ...decoder.command, args: decoder.command.args.map((arg) => [...arg]) });
  return { timeMs: decoder.logTimeMs, commands };
}

test("the bytes of an entry are those of the golden file", () => {
  const encoder = new EntryEncoder();
  encoder.add(2, slot(12182), undefined, [utf8Bytes("foo"), utf8Bytes("bar")]);
  encoder.add(3, slot(5061), sessionHeader, [utf8Bytes("bar"), new Uint8Array([0, 255])]);
  const hex = Buffer.from(encoder.finish(1_700_000_000_123)).toString("hex");
  if (process.env["UPDATE_GOLDEN"] === "1") writeFileSync(golden, `${hex}\n`);
  expect(`${hex}\n`).toBe(readFileSync(golden, "utf8"));
});

const bytes = fc.uint8Array({ maxLength: 60 });
const command = fc.record({
  opcode: fc.integer({ min: 1, max: 0xffff }),
  slot: fc.integer({ min: 0, max: 16383 }),
  sessionHeader: fc.option(
    fc.record({
      session: fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
      sequence: fc.nat(),
      ackedBelow: fc.maxSafeNat(),
      isFromClient: fc.boolean(),
    }),
    { nil: undefined },
  ),
  args: fc.array(bytes, { maxLength: 5 }),
  pipelineId: fc.oneof(fc.constant(NO_PIPELINE), fc.integer({ min: 1, max: PIPELINE_ID_MAX })),
  isDiskFull: fc.boolean(),
  isOverCeiling: fc.boolean(),
  memoryShare: fc.nat(63),
});

test("commands are decoded in the order in which they were encoded", () => {
  fc.assert(
    fc.property(fc.array(command, { maxLength: 20 }), fc.nat(2 ** 42), (commands, timeMs) => {
      const encoder = new EntryEncoder();
      for (const one of commands)
        encoder.add(
          one.opcode,
          slot(one.slot),
          one.sessionHeader,
          one.args,
          one.pipelineId,
          one.isDiskFull,
          one.isOverCeiling,
          one.memoryShare,
        );
      const back = decode(encoder.finish(timeMs));
      expect(encoder.count).toBe(0);
      expect(back.timeMs).toBe(timeMs);
      expect(back.commands).toEqual(
        commands.map((one) => ({
          opcode: one.opcode,
          slot: one.slot,
          session: one.sessionHeader?.session ?? 0,
          sequence: one.sessionHeader?.sequence ?? 0,
          ackedBelow: one.sessionHeader?.ackedBelow ?? 0,
          isFromClient: one.sessionHeader?.isFromClient ?? false,
          pipelineId: one.pipelineId,
          isDiskFull: one.isDiskFull,
          isOverCeiling: one.isOverCeiling,
          memoryShare: one.memoryShare,
          args: one.args.map((arg) => [...arg]),
        })),
      );
    }),
  );
});

test("corrupt entries are rejected with an error code, and never read past their end", () => {
  fc.assert(
    fc.property(fc.array(command, { minLength: 1, maxLength: 5 }), fc.nat(), fc.boolean(), (commands, at, longer) => {
      const encoder = new EntryEncoder();
      for (const one of commands)
        encoder.add(one.opcode, slot(one.slot), one.sessionHeader, one.args, one.pipelineId, one.isDiskFull);
      const whole = encoder.finish(1);
      const damaged = longer ? new Uint8Array([...whole, 1]) : whole.slice(0, at % whole.length);
      expect(() => decode(damaged)).toThrow(SherdError);
    }),
  );
});

/** What `peekFirstArguments` reports about the commands after the first one. */
function skimmed(data: Uint8Array, commandsMax: number) {
  const decoder = new EntryDecoder();
  decoder.open(data, "shard 1, index 1");
  decoder.next();
  const firsts: { opcode: number; slot: number; first: number[] }[] = [];
  const count = decoder.peekFirstArguments(commandsMax, {
    onFirstArgument: (opcode, at, all, from, to) =>
      firsts.push({ opcode, slot: at, first: [...all.subarray(from, to)] }),
  });
  return { count, firsts, left: decoder.commandsLeft };
}

test("skimming yields the same first arguments as decoding, and stops where an entry is truncated", () => {
  const anywhere = fc.tuple(command, fc.nat(15));
  fc.assert(
    fc.property(fc.array(anywhere, { minLength: 1, maxLength: 20 }), fc.nat(25), fc.nat(), (commands, max, cut) => {
      const encoder = new EntryEncoder();
      const ends = commands.map(([one, database]) => {
        encoder.add(
          one.opcode,
          withDatabaseNumber(database, slot(one.slot)),
          one.sessionHeader,
          one.args,
          one.pipelineId,
          one.isDiskFull,
        );
        return encoder.bytes;
      });
      const whole = encoder.finish(1);
      const firstEnd = ends[0] as number;
      for (const length of [whole.length, firstEnd + (cut % (whole.length - firstEnd + 1))]) {
        const behind = decode(whole).commands.slice(1, Math.min(1 + max, ends.filter((end) => end <= length).length));
        expect(skimmed(whole.slice(0, length), max)).toEqual({
          count: behind.length,
          firsts: behind.flatMap(({ opcode, slot: at, args: [first] }) => (first ? [{ opcode, slot: at, first }] : [])),
          left: commands.length - 1,
        });
      }
    }),
  );
});
