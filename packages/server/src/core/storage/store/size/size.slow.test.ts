import { expect, test, vi } from "vitest";
import { Random } from "../../../../../../sim/src/world/random.ts";
import { index, latin1Bytes, type Slot, slot, withDatabaseNumber } from "../../../base/index.ts";
import {
  decodeRawRow,
  type IncomingSnapshot,
  type Keyspace,
  nameOfRaw,
  type PinnedRows,
  type Pins,
  type RawRows,
} from "../index.ts";
import { successor } from "../range-reader.ts";
import { chunksOf, flush, keyspaceOf, makeKeyspace } from "../testing/steps.ts";
import { row, World } from "../testing/world.ts";
import { FLUSH_WAIT_MS_MAX } from "./replaced-rows.ts";

const SLOTS = [0, 127, 128, 16_383];
const DATABASES = [0, 3];

/** Adds up the rows in the engine, by slot. */
function recount(world: World, keyspace: Keyspace): number[] {
  const pinned = world.get<PinnedRows>((done) => world.store!.pinRows(keyspace, done));
  const bytes = SLOTS.map(() => 0);
  for (const database of DATABASES) {
    for (let from: Uint8Array | undefined = new Uint8Array(0); from !== undefined; ) {
      const start: Uint8Array = from;
      const found: RawRows = world.get<RawRows | undefined>((done) => pinned.raw(database, start, undefined, done))!;
      for (const raw of found.rows) {
        const decoded = decodeRawRow(raw);
        if (decoded.row)
          bytes[SLOTS.indexOf(decoded.slot!)]! += 32 + nameOfRaw(raw).length + decoded.row.payload.length;
      }
      from = found.complete ? undefined : successor(found.rows.at(-1)!.key);
    }
  }
  pinned.close();
  return bytes;
}

const counted = ({ size }: Keyspace): number[] =>
  SLOTS.map((at) => size.bytes - size.measure([{ from: at, to: at }]).bytes);

function write(world: World, keyspace: Keyspace, random: Random): void {
  const at: Slot = withDatabaseNumber(random.pick(DATABASES), slot(random.pick(SLOTS)));
  const key = "k".repeat(1 + random.below(6));
  const [name, length] = [latin1Bytes(key), random.below(random.pick([10, 300, 6_000]))];
  const action = random.pick(["put", "put", "delete", "edit", "page", "page", "page", "delete page", "edit page"]);
  const isPage = action.includes("page");
  let pins: Pins | undefined;
  if (action.includes("edit") || (!isPage && keyspace.expiryOf(at, name) === undefined)) {
    keyspace.fetch([{ slot: at, key, isPage, metadataOnly: !action.includes("edit") }], (held) => (pins = held));
    while (world.step()) if (pins !== undefined) break;
  }
  const address = (): number => (random.chance(0.5) ? keyspace.lastAddress : 0);
  if (action === "put") keyspace.put(at, name, row("x".repeat(length), 1, random.pick([0, 0, 1e12])));
  if (action === "delete") keyspace.delete(at, name);
  if (action === "page") keyspace.putPage(at, name, new Uint8Array(length));
  if (action === "delete page") keyspace.putPage(at, name, null);
  if (action === "edit" && keyspace.get(at, name, false)) keyspace.editRowInPlace(at, name, length, 2, address());
  if (action === "edit page" && keyspace.page(at, name, false)) keyspace.editPageInPlace(at, name, length, address());
  if (random.chance(0.005)) keyspace.clear(random.pick([...DATABASES, undefined]));
  keyspace.setAppliedIndex(index(keyspace.appliedIndex + 1));
  pins?.release();
}

function replaceBySnapshot(world: World, keyspace: Keyspace): Keyspace {
  const chunks = chunksOf(world, keyspace);
  const incoming = world.get<IncomingSnapshot>((done) => world.store!.receiveSnapshot(keyspace, "id", done));
  for (const chunk of chunks) expect(world.get((done) => incoming.add(chunk, done))).toBe(true);
  world.done((done) => incoming.commit(done));
  return incoming.keyspace;
}

test.each(Array.from({ length: 20 }, (_, seed) => seed))("the size equals a recount (seed %i)", (seed) => {
  const random = new Random(BigInt(seed));
  let world = new World((count) => random.below(count));
  const open = () => world.open(random.pick([0, 20_000]), undefined, random.chance(0.2) ? { keyIndexBytesMax: 0 } : {});
  open();
  let keyspace = makeKeyspace(world);
  const upgradeAt = random.pick([0, 300]);
  for (let step = 0; step < 800; step += 1) {
    if (step >= upgradeAt) keyspace.size.maintain();
    write(world, keyspace, random);
    if (random.chance(0.1)) world.store!.flush(() => undefined);
    if (random.chance(0.1)) {
      world.nowMs += random.chance(0.2) ? FLUSH_WAIT_MS_MAX : 50;
      world.store!.tick(random.chance(0.05));
    }
    for (let events = random.below(3); events > 0; events -= 1) world.step();
    if (random.chance(0.005)) keyspace = replaceBySnapshot(world, keyspace);
    else if (random.chance(0.02)) {
      world = world.crash();
      keyspace = open().keyspaces[0]!;
    } else if (!random.chance(0.02)) continue;
    const { certainBytes } = keyspace.size.measure();
    const expected = recount(world, keyspace);
    expect(certainBytes).toBeLessThanOrEqual(expected.reduce((sum, bytes) => sum + bytes));
    if (keyspace.size.measure().isCounted) expect(counted(keyspace)).toEqual(expected);
  }
  keyspace.size.maintain();
  world.elapse(1_000);
  expect(keyspace.size.measure().isCounted).toBe(true);
  expect(counted(keyspace)).toEqual(recount(world, keyspace));
});

const PAGE = latin1Bytes("page");

function withOldPage(): { world: World; keyspace: Keyspace } {
  const before = new World();
  const keyspace = makeKeyspace(before);
  keyspace.putPage(slot(1), PAGE, new Uint8Array(100));
  keyspace.setAppliedIndex(index(1));
  flush(before);
  const world = before.crash();
  return { world, keyspace: keyspaceOf(world) };
}

test("data of an older level is counted once, even if it is never written again", () => {
  const { world, keyspace } = withOldPage();
  world.elapse(1_000);
  expect([keyspace.systemNames(""), keyspace.size.measure()]).toEqual([
    [],
    { bytes: 0, certainBytes: 0, isCounted: false },
  ]);
  keyspace.size.maintain();
  world.elapse(120_000);
  expect(keyspaceOf(world.crash()).size.measure()).toEqual({ bytes: 136, certainBytes: 136, isCounted: true });
});

test.each([false, true])("a flush waits for the size of a replaced page, but not for ever (stuck: %s)", (isStuck) => {
  const { world, keyspace } = withOldPage();
  keyspace.size.maintain();
  world.elapse(1_000);
  if (isStuck) vi.spyOn(world.engine, "getMany").mockReturnValue();
  keyspace.putPage(slot(1), PAGE, new Uint8Array(10));
  keyspace.setAppliedIndex(index(2));
  expect(keyspace.size.measure().certainBytes).toBe(0);
  const done = vi.fn<() => void>();
  world.store!.flush(done);
  world.runUntilIdle();
  expect(done).toHaveBeenCalledTimes(isStuck ? 0 : 1);
  if (isStuck) world.elapse(120_000);
  expect(keyspaceOf(world.crash()).size.measure()).toEqual({ bytes: 46, certainBytes: 46, isCounted: true });
});
