import { readFileSync } from "node:fs";
import fc from "fast-check";
import { expect, test } from "vitest";
import { compareBytes, groupId, index, latin1, latin1Bytes, prefixId, replicaId, slot } from "../../base/index.ts";
import { RowClass, RowCodec, rowKey } from "./engine-format.ts";
import type { IncomingSnapshot, Keyspace } from "./index.ts";
import type { Block } from "./rows/block-pool.ts";
import { MemoryRows } from "./rows/memory-rows.ts";
import { FIRST_WORD } from "./rows/row-layout.ts";
import { chunksOf, fatalOf, flush, read } from "./testing/steps.ts";
import { row, World } from "./testing/world.ts";

/**
 * Golden files hold the formats still: what an earlier version wrote must be read, byte for byte. If one of these tests
 * fails, the format changed: give it a new number (STORE_FORMAT, the chunk's version) and say in docs/formats what
 * becomes of the old one. The files are never written by a test.
 */
const golden = (name: string): string[] =>
  readFileSync(new URL(`golden/${name}`, import.meta.url), "utf8")
    .split("\n")
    .map((line) => line.replace(/#.*/, "").trim())
    .filter((line) => line !== "");

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const unhex = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, "hex"));

/** Builds the store that the golden files hold, with a row of every kind. */
function example(): { world: World; keyspace: Keyspace } {
  const world = new World();
  const store = world.open();
  const system = new Map([["conf", latin1Bytes("abc")]]);
  const keyspace = world.get<Keyspace>((done) => store.createKeyspace(groupId(7), replicaId(70), system, done));
  keyspace.put(slot(0), latin1Bytes("a"), row("one", 9));
  keyspace.put(slot(16_383), latin1Bytes("\xff\x00"), row("", 2 ** 40, 1_900_000_000_000));
  keyspace.setAppliedIndex(index(12));
  flush(world);
  return { world, keyspace };
}

test("the rows of a store match the golden file", () => {
  const { world } = example();
  const rows = [...world.engine.crash().rows].map(([key, value]) => `${hex(latin1Bytes(key))} ${hex(value)}`);
  expect(rows.sort()).toEqual(golden("store.hex"));
});

test("a store written earlier is read", () => {
  const rows = new Map(
    golden("store.hex").map((line) => {
      const [key, value] = line.split(" ") as [string, string];
      return [latin1(unhex(key)), unhex(value)];
    }),
  );
  const world = new World(undefined, { rows });
  const [keyspace] = world.open().keyspaces as [Keyspace];
  expect([keyspace.prefix, keyspace.group, keyspace.replica, keyspace.appliedIndex]).toEqual([1, 7, 70, 12]);
  expect(latin1(keyspace.system("conf") as Uint8Array)).toBe("abc");
  const pins = world.get<{ release(): void }>((done) =>
    keyspace.fetch(
      [
        { slot: slot(0), key: "a" },
        { slot: slot(16_383), key: "\xff\x00" },
      ],
      done,
    ),
  );
  expect(keyspace.get(slot(0), latin1Bytes("a"))).toEqual(row("one", 9));
  expect(keyspace.get(slot(16_383), latin1Bytes("\xff\x00"))).toEqual(row("", 2 ** 40, 1_900_000_000_000));
  pins.release();
});

test("another format is refused, even if none of its other rows can be decoded", () => {
  const format = golden("store.hex").find((line) => line.startsWith("00000000ffff50")) as string;
  const [key] = format.split(" ") as [string];
  const world = new World();
  const codec = new RowCodec(world.env);
  codec.buildSlotless(prefixId(0), RowClass.format, "", Uint8Array.of(2, 0, 0, 0));
  const rows = new Map([
    [latin1(unhex(key)), codec.value.slice()],
    [latin1(unhex(`${key}7777`)), latin1Bytes("a row of a later format")],
  ]);
  const error = fatalOf(() => new World(undefined, { rows }).open());
  expect(error.code).toBe("SHERD_DATA_FORMAT");
  expect(error.detail).toContain("format 2, expected 1");
});

test("the chunks of a snapshot match their golden file", () => {
  const { world, keyspace } = example();
  expect(chunksOf(world, keyspace).map(hex)).toEqual(golden("snapshot-2.hex"));
});

test.each(["snapshot.hex", "snapshot-2.hex"])("a snapshot made earlier is received: %s", (file) => {
  const world = new World();
  const store = world.open();
  const old = world.get<Keyspace>((done) => store.createKeyspace(groupId(7), replicaId(71), new Map(), done));
  const incoming = world.get<IncomingSnapshot>((done) => store.receiveSnapshot(old, "snapshot", done));
  const lines = golden(file);
  for (const chunk of [lines[0], lines.at(-1)] as string[]) {
    expect(world.get<boolean>((done) => incoming.add(unhex(chunk), done))).toBe(true);
  }
  world.done((done) => incoming.commit(done));
  expect(incoming.keyspace.appliedIndex).toBe(12);
  expect(latin1(incoming.keyspace.system("conf") as Uint8Array)).toBe("abc");
  expect(read(world, incoming.keyspace, "nothing")).toEqual([null]);
});

test("engine keys sort by keyspace, slot, class and then the bytes of the key", () => {
  const part = fc.record({
    keyspace: fc.integer({ min: 0, max: 0xffff_ffff }),
    slot: fc.integer({ min: 0, max: 0xffff }),
    rowClass: fc.constantFrom(...Object.values(RowClass)),
    key: fc.uint8Array({ maxLength: 6 }).map((bytes) => latin1(bytes)),
  });
  const inOrder = (a: (number | string)[], b: (number | string)[]): number => {
    for (const [i, left] of a.entries()) {
      const right = b[i] as number | string;
      if (left !== right) return left < right ? -1 : 1;
    }
    return 0;
  };
  fc.assert(
    fc.property(part, part, (a, b) => {
      const [left, right] = [a, b].map((x) => rowKey(prefixId(x.keyspace), slot(x.slot), x.rowClass, x.key)) as [
        Uint8Array,
        Uint8Array,
      ];
      const [fieldsOfA, fieldsOfB] = [a, b].map((x) => [x.keyspace, x.slot, x.rowClass, x.key]) as [
        (number | string)[],
        (number | string)[],
      ];
      expect(Math.sign(compareBytes(left, right))).toBe(inOrder(fieldsOfA, fieldsOfB));
    }),
  );
});

test("a row comes back as it was, and any flipped bit of its key or value is found", () => {
  const codec = new RowCodec(new World().env);
  const rows = fc.record({
    version: fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER }),
    expiresAtMs: fc.oneof(fc.constant(0), fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER })),
    payload: fc.uint8Array({ maxLength: 200 }),
  });
  const keys = fc.uint8Array({ maxLength: 40 }).map((bytes) => latin1(bytes));
  fc.assert(
    fc.property(keys, rows, fc.nat(), fc.boolean(), (key, fields, at, inKey) => {
      const memory = new MemoryRows({
        seeds: [1, 2],
        fingerprintSeeds: [3, 4, 5, 6],
        smallValueBytesMax: 1_000,
        keyIndexBytesMax: 1_000,
        blockWords: 1_024,
      });
      memory.currentKey.setText(key);
      memory.put(memory.addKeyIndex(prefixId(3), true), 77, { kind: 1, ...fields });
      codec.buildFromArena({ prefix: prefixId(3), isPageIndex: false }, memory.freeze().blocks[0] as Block, FIRST_WORD);
      const [keyBytes, value] = [codec.key.slice(), codec.value.slice()];
      expect(codec.readRow(keyBytes, value)).toEqual({ kind: 1, ...fields });
      // The checksum does not cover the key prefix, because other nodes use other prefixes.
      const bit = inKey ? 32 + (at % ((keyBytes.length - 4) * 8)) : at % (value.length * 8);
      const victim = inKey ? keyBytes : value;
      victim[bit >> 3] = (victim[bit >> 3] as number) ^ (1 << (bit & 7));
      expect(codec.readRow(keyBytes, value)).toBe(undefined);
    }),
  );
});
