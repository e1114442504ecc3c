import { describe, expect, test } from "vitest";
import { crc32, index, latin1, latin1Bytes, SeededRandom, SNAPSHOT_KEPT_MS } from "../../base/index.ts";
import type { IncomingSnapshot, Keyspace, Pins, SnapshotReader } from "./index.ts";
import { SNAPSHOT_CHUNK_BYTES, SNAPSHOT_CHUNK_BYTES_MAX } from "./limits.ts";
import { chunksOf, flush, keyspaceOf, makeKeyspace, Owner, peek, put, read, restOf } from "./testing/steps.ts";
import { slotOf, World } from "./testing/world.ts";

/** Random bytes do not compress, so a chunk is as long as its rows. */
function noise(length: number, seed: number): string {
  const random = new SeededRandom(seed);
  return latin1(Uint8Array.from({ length }, () => random.u32()));
}

const KEYS = 25;
const VALUE_BYTES = 100_000;

/** Creates a keyspace with about four chunks of rows, in its own world. */
function sender(): { world: World; keyspace: Keyspace } {
  const world = new World();
  const keyspace = makeKeyspace(world);
  for (let i = 0; i < KEYS; i += 1) put(keyspace, i + 1, { [`k${i}`]: noise(VALUE_BYTES, i) });
  keyspace.putSystem("conf", latin1Bytes("of the sender"));
  keyspace.setAppliedIndex(index(100));
  return { world, keyspace };
}

const receiveInto = (world: World, old: Keyspace): IncomingSnapshot =>
  world.get<IncomingSnapshot>((done) => world.store?.receiveSnapshot(old, "snapshot", done));
const add = (world: World, incoming: IncomingSnapshot, chunk: Uint8Array): boolean =>
  world.get<boolean>((done) => incoming.add(chunk, done));

/** A receiver whose old keyspace holds `k0` and `old`. */
function receiver(world = new World()): { world: World; old: Keyspace } {
  const old = makeKeyspace(world);
  put(old, 5, { k0: "old value", old: "only here" });
  flush(world);
  return { world, old };
}

describe("reading a snapshot", () => {
  test("chunks are bounded, and later writes to the keyspace do not appear in them", () => {
    const { world, keyspace } = sender();
    const reader = world.get<SnapshotReader>((done) => world.store?.openSnapshot(keyspace, done));
    expect(reader.applied).toBe(100);
    put(keyspace, 101, { k0: "changed", added: "later" });
    flush(world);
    const chunks = restOf(world, reader);
    expect(chunks.length).toBeGreaterThanOrEqual(3);
    for (const chunk of chunks) expect(chunk.length).toBeLessThan(SNAPSHOT_CHUNK_BYTES + 2 * VALUE_BYTES);

    const { world: other, old } = receiver();
    const incoming = receiveInto(other, old);
    for (const chunk of chunks) expect(add(other, incoming, chunk)).toBe(true);
    other.done((done) => incoming.commit(done));
    expect(read(other, incoming.keyspace, "k0", "added")).toEqual([noise(VALUE_BYTES, 0), null]);
    expect(incoming.keyspace.appliedIndex).toBe(100);
  });

  test("B+tree pages arrive with the keys", () => {
    const world = new World();
    const keyspace = makeKeyspace(world);
    const page = latin1Bytes("page");
    keyspace.putPage(slotOf("k"), page, latin1Bytes("its bytes"));
    put(keyspace, 1, { k: "head" });
    const { world: other, old } = receiver();
    const incoming = receiveInto(other, old);
    for (const chunk of chunksOf(world, keyspace)) expect(add(other, incoming, chunk)).toBe(true);
    other.done((done) => incoming.commit(done));
    expect(incoming.keyspace.page(slotOf("k"), page, false)).toBeUndefined();
    const need = { slot: slotOf("k"), key: "page", isPage: true };
    other.get<Pins>((done) => incoming.keyspace.fetch([need], done)).release();
    expect(latin1(incoming.keyspace.page(slotOf("k"), page, false) as Uint8Array)).toBe("its bytes");
    expect(read(other, incoming.keyspace, "page")).toEqual([null]);
  });

  test("a reader seeks back and reproduces the same bytes", () => {
    const { world, keyspace } = sender();
    const reader = world.get<SnapshotReader>((done) => world.store?.openSnapshot(keyspace, done));
    const chunks = restOf(world, reader);
    put(keyspace, 101, { k1: "changed" });
    flush(world);
    reader.seek(1);
    const again = restOf(world, reader);
    expect(again.map((chunk) => crc32(chunk))).toEqual(chunks.slice(1).map((chunk) => crc32(chunk)));
    reader.seek(chunks.length);
    expect(restOf(world, reader)).toEqual([]);
    expect(() => reader.seek(chunks.length + 1)).toThrow("seeks to an earlier chunk");
  });

  test("a snapshot includes everything that was applied before it was opened, flushed or not", () => {
    const world = new World();
    const keyspace = makeKeyspace(world);
    put(keyspace, 1, { a: "1" });
    flush(world);
    put(keyspace, 2, { a: "2" });
    const reader = world.get<SnapshotReader>((done) => world.store?.openSnapshot(keyspace, done));
    expect(reader.applied).toBe(2);
  });

  test("a row larger than a chunk makes one larger chunk", () => {
    const world = new World();
    const keyspace = makeKeyspace(world);
    put(keyspace, 1, { a: "1", big: noise(3 * SNAPSHOT_CHUNK_BYTES, 1), c: "3" });
    const chunks = chunksOf(world, keyspace);
    for (const chunk of chunks) expect(chunk.length).toBeLessThan(SNAPSHOT_CHUNK_BYTES_MAX);
    const { world: other, old } = receiver();
    const incoming = receiveInto(other, old);
    for (const chunk of chunks) expect(add(other, incoming, chunk)).toBe(true);
    other.done((done) => incoming.commit(done));
    expect(read(other, incoming.keyspace, "a", "c")).toEqual(["1", "3"]);
  });

  test("an empty keyspace has a snapshot too", () => {
    const world = new World();
    const chunks = chunksOf(world, makeKeyspace(world));
    const { world: other, old } = receiver();
    const incoming = receiveInto(other, old);
    for (const chunk of chunks) expect(add(other, incoming, chunk)).toBe(true);
    other.done((done) => incoming.commit(done));
    expect(read(other, incoming.keyspace, "k0", "old")).toEqual([null, null]);
  });

  test("a corrupt row stops the sending replica instead of spreading", () => {
    const { world, keyspace } = sender();
    flush(world);
    const rows = new Map(world.engine.crash().rows);
    const victim = [...rows.keys()].find(
      (key) => key.charCodeAt(3) === keyspace.prefix && key.endsWith("k7"),
    ) as string;
    const value = (rows.get(victim) as Uint8Array).slice();
    value[50] = (value[50] as number) ^ 1;
    rows.set(victim, value);
    const after = new World(undefined, { rows });
    const again = keyspaceOf(after);
    const owner = new Owner();
    again.setOwner(owner);
    const reader = after.get<SnapshotReader>((done) => after.store?.openSnapshot(again, done));
    const read: (Uint8Array | undefined)[] = [];
    const next = (): void =>
      reader.next((chunk) => {
        read.push(chunk);
        if (chunk !== undefined) next();
      });
    next();
    after.runUntilIdle();
    expect(owner.damaged.map(({ code }) => code)).toEqual(["SHERD_ROW_DAMAGED"]);
    expect(read).not.toContain(undefined);
    expect(reader.isLost).toBe(true);
  });
});

describe("receiving a snapshot", () => {
  const { world: source, keyspace } = sender();
  const chunks = chunksOf(source, keyspace);

  test("the old rows serve until the switch, the new ones from there on, with their system rows", () => {
    const { world, old } = receiver();
    const incoming = receiveInto(world, old);
    for (const chunk of chunks) {
      expect(read(world, old, "k0", "old", "k1")).toEqual(["old value", "only here", null]);
      expect(add(world, incoming, chunk)).toBe(true);
    }
    expect(incoming.chunks).toBe(chunks.length);
    incoming.keyspace.putSystem("conf", latin1Bytes("of the receiver"));
    let inTheEvent: readonly Keyspace[] = [];
    incoming.commit(() => {
      inTheEvent = world.store?.keyspaces ?? [];
    });
    world.runUntilIdle();
    expect(inTheEvent).toEqual([incoming.keyspace]);
    expect(read(world, incoming.keyspace, "k0", "old")).toEqual([noise(VALUE_BYTES, 0), null]);
    put(incoming.keyspace, 101, { k0: "written behind the snapshot" });
    flush(world);

    const after = world.crash();
    const again = keyspaceOf(after);
    expect(again.appliedIndex).toBe(101);
    expect(latin1(again.system("conf") as Uint8Array)).toBe("of the receiver");
    expect(read(after, again, "k0", "k20", "old")).toEqual([
      "written behind the snapshot",
      noise(VALUE_BYTES, 20),
      null,
    ]);
    after.elapse(1_000);
    expect([...after.engine.crash().rows.keys()].filter((key) => key.charCodeAt(3) === old.prefix)).toEqual([]);
  });

  test("what the old keyspace has not flushed does not reach the new one", () => {
    const { world, old } = receiver();
    const incoming = receiveInto(world, old);
    for (const chunk of chunks) add(world, incoming, chunk);
    put(old, 6, { k0: "never to be seen again" });
    incoming.commit(() => undefined);
    put(old, 7, { k1: "nor this" });
    world.runUntilIdle();
    world.elapse(1_000);
    expect(read(world, incoming.keyspace, "k0", "k1")).toEqual([noise(VALUE_BYTES, 0), noise(VALUE_BYTES, 1)]);
    expect(world.store?.stats.memtableBytes).toBe(0);
  });

  test("the key index knows the snapshot's keys, so other keys cause no engine read", () => {
    const { world, old } = receiver();
    const incoming = receiveInto(world, old);
    for (const chunk of chunks) add(world, incoming, chunk);
    world.done((done) => incoming.commit(done));
    expect([peek(incoming.keyspace, "k0"), peek(incoming.keyspace, "k1")]).toEqual([undefined, undefined]);
    expect([peek(incoming.keyspace, "old"), peek(incoming.keyspace, "absent")]).toEqual([null, null]);
    expect(read(world, incoming.keyspace, "k0", "k1", "old")).toEqual([
      noise(VALUE_BYTES, 0),
      noise(VALUE_BYTES, 1),
      null,
    ]);
    expect(world.store?.stats.cacheMisses).toBe(2);
  });

  test("a fetch of the old keyspace that the switch overtakes completes and loads nothing", () => {
    const forgetful = new World();
    forgetful.open(0);
    const { world, old } = receiver(forgetful);
    const incoming = receiveInto(world, old);
    for (const chunk of chunks) add(world, incoming, chunk);
    // The engine answers with rows of the old keyspace, but the answer is held back until after the switch.
    const getMany = world.engine.getMany.bind(world.engine);
    let deliver: (() => void) | undefined;
    world.engine.getMany = (keys, done) =>
      getMany(keys, (values) => {
        deliver = () => done(values);
      });
    put(old, 6, { evicted: "from the old keyspace" });
    flush(world);
    let seen: unknown = "not answered";
    old.fetch([{ slot: slotOf("evicted"), key: "evicted" }], (pins) => {
      seen = old.get(slotOf("evicted"), latin1Bytes("evicted"));
      pins.release();
    });
    world.runUntilIdle();
    expect(deliver).toBeDefined();
    world.done((done) => incoming.commit(done));
    deliver?.();
    world.runUntilIdle();
    expect(seen).toBe(undefined);
    world.engine.getMany = getMany;
    expect(() => old.fetch([], () => undefined)).toThrow("dropped");
    expect(read(world, incoming.keyspace, "evicted", "absent", "k1")).toEqual([null, null, noise(VALUE_BYTES, 1)]);
    expect(world.store?.stats.memtableBytes).toBe(0);
  });

  const broken: [string, () => Uint8Array[]][] = [
    ["a flipped bit in a chunk", () => chunks.map((chunk, i) => (i === 1 ? flip(chunk, 1000) : chunk))],
    ["a flipped bit in a header", () => chunks.map((chunk, i) => (i === 1 ? flip(chunk, 12) : chunk))],
    ["a chunk cut short", () => chunks.map((chunk, i) => (i === 2 ? chunk.subarray(0, -1) : chunk))],
    ["a chunk left out", () => chunks.filter((_, i) => i !== 1)],
    ["an empty chunk", () => chunks.map((chunk, i) => (i === 0 ? new Uint8Array(0) : chunk))],
    [
      "a flipped bit in the totals",
      () => chunks.map((chunk, i) => (i === chunks.length - 1 ? flip(chunk, 25) : chunk)),
    ],
  ];
  const flip = (bytes: Uint8Array, at: number): Uint8Array => {
    const copy = bytes.slice();
    copy[at] = (copy[at] as number) ^ 4;
    return copy;
  };

  test.each(broken)("%s is refused, and the incoming snapshot can be dropped without a trace", (_, make) => {
    const { world, old } = receiver();
    const incoming = receiveInto(world, old);
    const answers = make().map((chunk) => add(world, incoming, chunk));
    expect(answers).toContain(false);
    expect(answers.at(-1)).toBe(false);
    expect(() => incoming.commit(() => undefined)).toThrow("complete snapshot");
    incoming.drop();
    world.elapse(1_000);
    expect(
      [...world.engine.crash().rows.keys()].filter((key) => key.charCodeAt(3) === incoming.keyspace.prefix),
    ).toEqual([]);
    const after = world.crash();
    expect(read(after, keyspaceOf(after), "k0", "k1")).toEqual(["old value", null]);
  });

  test("wrong totals are refused even though every chunk is valid", () => {
    const snapshotOf = (value: string): [Uint8Array, Uint8Array] => {
      const other = new World();
      const foreign = makeKeyspace(other);
      // The value must be compressible: each row ends with its own CRC, so it does not change that of a plain chunk.
      put(foreign, 1, { a: value.repeat(200) });
      return chunksOf(other, foreign) as [Uint8Array, Uint8Array];
    };
    const [first, last] = snapshotOf("1");
    const [, otherLast] = snapshotOf("2");
    const { world, old } = receiver();
    const incoming = receiveInto(world, old);
    expect(add(world, incoming, first)).toBe(true);
    expect(add(world, incoming, otherLast)).toBe(false);
    incoming.drop();
    const again = receiveInto(world, old);
    expect([first, last].map((chunk) => add(world, again, chunk))).toEqual([true, true]);
  });

  test("duplicate chunks are acknowledged again, and several chunks may be queued", () => {
    const { world, old } = receiver();
    const incoming = receiveInto(world, old);
    expect(add(world, incoming, chunks[0] as Uint8Array)).toBe(true);
    const answers: boolean[] = [];
    for (const i of [0, 1, 2, 1]) incoming.add(chunks[i] as Uint8Array, (sound) => answers.push(sound));
    world.runUntilIdle();
    expect(answers).toEqual([true, true, true, true]);
    expect(incoming.chunks).toBe(3);
  });

  test("a crash at any step leaves either the old or the new keyspace intact, and the other is garbage-collected", () => {
    const small = new World();
    const source = makeKeyspace(small);
    const rows: Record<string, string> = {};
    for (let i = 0; i < 1_200; i += 1) rows[`k${i}`] = `new ${i}`;
    put(source, 100, rows);
    const chunks = chunksOf(small, source);
    let committedAt: number | undefined;
    let finished = false;
    let newSeen = 0;
    for (let crashAt = 0; !finished; crashAt += 1) {
      const { world, old } = receiver();
      let steps = 0;
      /** Returns false when it is time to crash. */
      const step = (): boolean => {
        steps += 1;
        if (steps <= crashAt) world.step();
        return steps <= crashAt;
      };
      const script = function* (): Generator<boolean> {
        let incoming: IncomingSnapshot | undefined;
        world.store?.receiveSnapshot(old, "snapshot", (opened) => {
          incoming = opened;
        });
        while (incoming === undefined) yield step();
        for (const chunk of chunks) {
          let answered = false;
          incoming.add(chunk, () => {
            answered = true;
          });
          while (!answered) yield step();
        }
        let committed = false;
        incoming.commit(() => {
          committed = true;
        });
        while (!committed) yield step();
        committedAt ??= steps;
        for (let i = 0; i < 40; i += 1) {
          world.store?.tick();
          yield step();
        }
        finished = true;
      };
      for (const went of script()) if (!went) break;

      const after = world.crash();
      const [first, second] = after.open().keyspaces;
      expect(second).toBe(undefined);
      const survivor = first as Keyspace;
      const isNew = survivor.prefix !== old.prefix;
      if (committedAt !== undefined && steps > committedAt) expect(isNew).toBe(true);
      newSeen += isNew ? 1 : 0;
      expect(survivor.appliedIndex).toBe(isNew ? 100 : 5);
      expect(read(after, survivor, "k0", "k20", "old")).toEqual(
        isNew ? ["new 0", "new 20", null] : ["old value", null, "only here"],
      );
      // The partial snapshot is dropped when another snapshot starts.
      after.get<IncomingSnapshot>((done) => after.store?.receiveSnapshot(survivor, "another", done)).drop();
      after.elapse(1_000);
      const keyspaces = new Set([...after.engine.crash().rows.keys()].map((key) => key.charCodeAt(3)));
      expect(keyspaces).toEqual(new Set([0, survivor.prefix]));
    }
    expect(newSeen).toBeGreaterThan(0);
  });

  test("a partial snapshot survives a crash, and the remaining chunks complete it", () => {
    const { world, old } = receiver();
    const incoming = receiveInto(world, old);
    for (const chunk of chunks.slice(0, 2)) expect(add(world, incoming, chunk)).toBe(true);
    incoming.keep();
    world.runUntilIdle();
    const after = world.crash();
    const again = keyspaceOf(after);
    expect(read(after, again, "k0", "k1")).toEqual(["old value", null]);
    expect(after.store?.keptChunks(again, "another")).toBeUndefined();
    expect(after.store?.keptChunks(again, "snapshot")).toBe(2);
    const rest = receiveInto(after, again);
    // The acknowledgement of the last chunk was lost.
    for (const chunk of chunks.slice(1)) expect(add(after, rest, chunk)).toBe(true);
    after.done((done) => rest.commit(done));
    const keys = Array.from({ length: KEYS }, (_, at) => `k${at}`);
    const values = keys.map((_, at) => noise(VALUE_BYTES, at));
    expect(read(after, rest.keyspace, ...keys, "old")).toEqual([...values, null]);
    expect(rest.keyspace.systemNames("")).toEqual(["conf"]);
    expect([rest.keyspace.system("conf"), rest.keyspace.appliedIndex]).toEqual([latin1Bytes("of the sender"), 100]);
    after.elapse(1_000);
    const last = after.crash();
    expect(read(last, keyspaceOf(last), ...keys, "old")).toEqual([...values, null]);
    expect(keyspaceOf(last).systemNames("")).toEqual(["conf"]);
  });

  test("an interrupted transfer keeps its chunks, including one in flight, for a limited time and only for the same snapshot", () => {
    const { world, old } = receiver();
    const incoming = receiveInto(world, old);
    incoming.add(chunks[0] as Uint8Array, () => {});
    incoming.add(chunks[1] as Uint8Array, () => {});
    incoming.keep();
    const rest = receiveInto(world, old);
    expect(rest.chunks).toBe(2);
    rest.keep();
    const other = world.get<IncomingSnapshot>((done) => world.store?.receiveSnapshot(old, "another", done));
    expect(other.chunks).toBe(0);
    add(world, other, chunks[0] as Uint8Array);
    other.keep();
    expect(world.store?.keptChunks(old, "another")).toBe(1);
    world.nowMs += SNAPSHOT_KEPT_MS;
    world.store?.tick();
    expect(world.store?.keptChunks(old, "another")).toBeUndefined();
    world.elapse(1_000);
    const keyspaces = new Set([...world.engine.crash().rows.keys()].map((key) => key.charCodeAt(3)));
    expect(keyspaces).toEqual(new Set([0, old.prefix]));
  });
});
