import { expect, test } from "vitest";
import { groupId, index, latin1, latin1Bytes, replicaId, slot } from "../../../base/index.ts";
import { prefixStart, RowClass, RowCodec, slotlessStart } from "../engine-format.ts";
import type { IndexRoot, Keyspace, ScannedKeys, SegmentFile, Store } from "../index.ts";
import { row, World } from "../testing/world.ts";

const OPTIONS = { snapshotChunkBytes: 1_024 };

/** A store with one keyspace. */
class Node {
  readonly world: World;
  readonly store: Store;
  readonly keyspace: Keyspace;

  constructor(world = new World(), cacheBytesMax?: number) {
    this.world = world;
    this.store = world.open(cacheBytesMax, undefined, OPTIONS);
    this.keyspace =
      this.store.keyspaces[0] ??
      world.get((done) => this.store.createKeyspace(groupId(1), replicaId(1), new Map(), done));
  }

  segment(blocks: number): SegmentFile {
    const file = this.world.get<SegmentFile>((done) => this.store.indexes.createSegment(done));
    for (let number = 0; number < blocks; number += 1) file.append(latin1Bytes(`block ${number}`.padEnd(500)));
    this.world.done((done) => file.whenWritten(true, done));
    return file;
  }

  /** The root takes over the caller's references. */
  publish(root: IndexRoot, files: readonly SegmentFile[], state: string): void {
    root.put("state", latin1Bytes(state));
    root.publish(files);
    for (const file of files) file.release();
    root.wantsFlush = true;
    this.world.done((done) => this.store.flush(done));
  }

  read(file: SegmentFile, numbers: readonly number[], caching: "normal" | "scan" = "normal"): string[] | undefined {
    const blocks = this.world.get<readonly Uint8Array[] | undefined>((done) => file.read(numbers, caching, done));
    return blocks?.map((block) => latin1(block).trim());
  }

  /** Counts the rows under a prefix, once the garbage has been deleted. */
  rowsUnder({ prefix }: SegmentFile | IndexRoot): number {
    this.world.elapse(3_000);
    const range = {
      from: prefixStart(prefix),
      to: prefixStart(prefix + 1),
      rowsMax: 999,
      bytesMax: 1e9,
      values: false,
    };
    return this.world.get<number>((done) => this.world.engine.range(range, ({ rows }) => done(rows.length)));
  }

  get roots(): readonly IndexRoot[] {
    return this.store.indexes.rootsOf(this.keyspace);
  }
}

test("a start finds the published segments, and deletes the others", () => {
  const node = new Node();
  const [kept, unpublished] = [node.segment(20), node.segment(20)];
  node.publish(node.store.indexes.createRoot(node.keyspace), [kept], "first");
  const next = new Node(node.world.crash());
  const { rows, segments } = next.roots[0]!.takeStored()!;
  expect([latin1(rows.get("state")!), next.rowsUnder(kept), next.rowsUnder(unpublished)]).toEqual(["first", 20, 0]);
  expect(next.read(segments[0]!, [19, 0])).toEqual(["block 19", "block 0"]);
  // A missing block looks like one in pieces, until it is read alone.
  expect([next.read(segments[0]!, [0, 20]), next.read(segments[0]!, [20])]).toEqual([["block 0", ""], undefined]);
});

test("a replaced segment stays for as long as the engine lists it, and for as long as a search holds it", () => {
  const node = new Node();
  const [root, listed, held] = [node.store.indexes.createRoot(node.keyspace), node.segment(3), node.segment(3)];
  held.retain();
  node.publish(root, [listed, held], "first");
  root.publish([]);
  expect(node.rowsUnder(listed)).toBe(3);
  node.publish(root, [], "second");
  expect([node.rowsUnder(listed), node.rowsUnder(held)]).toEqual([0, 3]);
  held.release();
  expect(node.rowsUnder(held)).toBe(0);
});

test("a root in which an older version of a row has returned is discarded, and its keyspace is not", () => {
  const node = new Node();
  const [root, file] = [node.store.indexes.createRoot(node.keyspace), node.segment(3)];
  node.publish(root, [file], "second");
  const [codec, batch] = [new RowCodec(node.world.env), node.world.engine.batch()];
  codec.buildSlotless(root.prefix, RowClass.system, "state", latin1Bytes("first"));
  expect(latin1(codec.key)).toBe(`${latin1(slotlessStart(root.prefix, RowClass.system))}state`);
  batch.put(codec.key, codec.value);
  node.world.done((done) => batch.write(done));
  const next = new Node(node.world.crash());
  expect([next.roots, next.rowsUnder(root), next.rowsUnder(file), next.keyspace.corruption]).toEqual([
    [],
    0,
    0,
    undefined,
  ]);
});

test("a dropped keyspace takes its indexes with it", () => {
  const node = new Node();
  const [root, file] = [node.store.indexes.createRoot(node.keyspace), node.segment(3)];
  node.publish(root, [file], "first");
  node.world.done((done) => node.store.dropKeyspace(node.keyspace, done));
  expect([node.rowsUnder(root), node.rowsUnder(file)]).toEqual([0, 0]);
});

test("blocks stay within the cache's limit, one that is in use stays longest, and one that is read once displaces none", () => {
  const node = new Node(new World(), 20_000);
  const file = node.segment(200);
  for (let number = 0; number < 200; number += 1) {
    node.read(file, [number]);
    node.read(file, [number]);
    expect(file.cached(0)).toBeDefined();
  }
  expect([node.store.cacheBytes > 10_000, node.store.cacheBytes <= 20_000, file.cached(1)]).toEqual([
    true,
    true,
    undefined,
  ]);
  node.read(file, [1]);
  expect([file.cached(1), file.cached(199)?.length]).toEqual([undefined, 500]);
  file.release();
  expect(node.store.cacheBytes).toBe(0);
});

test("a scan of blocks is cached at once as far as it fits, keeps that part, and displaces only idle blocks", () => {
  const node = new Node(new World(), 20_000);
  const [other, scanned] = [node.segment(10), node.segment(100)];
  const cachedOf = (file: SegmentFile): number[] =>
    Array.from({ length: 100 }, (_, number) => number).filter((number) => file.cached(number) !== undefined);
  const scan = (): number[] => {
    for (let number = 0; number < 100; number += 1)
      if (scanned.cached(number) === undefined) node.read(scanned, [number], "scan");
    return cachedOf(scanned);
  };
  node.read(other, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  const first = scan();
  expect([first.length, scan(), scan(), cachedOf(other).length]).toEqual([16, first, first, 10]);
  for (let left = 2; left > 0; left -= 1) {
    node.world.elapse(16_000);
    expect(other.cached(0)).toBeDefined();
    scan();
  }
  expect([cachedOf(scanned).length, cachedOf(other)]).toEqual([25, [0]]);
});

test("a scan with a key prefix returns only such keys, flushed or not", () => {
  const { world, store, keyspace } = new Node();
  const write = (keys: readonly string[], at: number): void => {
    for (const key of keys) keyspace.put(slot(1), latin1Bytes(key), row("value"));
    keyspace.setAppliedIndex(index(at));
  };
  const scan = (keyPrefix: string, key?: string): string[] => {
    const range = { after: { slot: slot(1), key }, toSlot: slot(1), keysMax: 10, withExpiries: false, keyPrefix };
    return world
      .get<ScannedKeys | undefined>((done) => store.scanKeys(keyspace.database(0)!, range, done))!
      .keys.map(({ key }) => key);
  };
  write(["a", "b", "b2", "c", "\xff\xff1"], 1);
  world.done((done) => store.flush(done));
  write(["a1", "b1", "c1", "\xff\xff"], 2);
  expect([scan("b"), scan("b", "a"), scan("b", "b1")]).toEqual([["b", "b1", "b2"], ["b", "b1", "b2"], ["b2"]]);
  expect(scan("\xff\xff")).toEqual(["\xff\xff", "\xff\xff1"]);
});

test("a large block is stored in pieces, and is read only alone", () => {
  const node = new Node();
  const file = node.world.get<SegmentFile>((done) => node.store.indexes.createSegment(done));
  const large = Array.from({ length: 100_000 }, (_, at) => `${at}`).join();
  for (const text of ["first", large, "last"]) file.append(latin1Bytes(text));
  node.world.done((done) => file.whenWritten(true, done));
  expect([file.hasPieces, node.rowsUnder(file)]).toEqual([true, 6]);
  expect(node.read(file, [0, 1, 2])).toEqual(["first", "", "last"]);
  expect([node.read(file, [1]), node.read(file, [3])]).toEqual([[large], undefined]);
});
