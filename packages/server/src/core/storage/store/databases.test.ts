import { expect, test } from "vitest";
import { compareBytes, index, latin1Bytes, withDatabaseNumber } from "../../base/index.ts";
import { prefixStart } from "./engine-format.ts";
import type { IncomingSnapshot, Keyspace, SnapshotReader } from "./index.ts";
import { chunksOf, flush, keyspaceOf, makeKeyspace, Owner, peek, put, read } from "./testing/steps.ts";
import { OTHER_DATABASE, row, slotOf, World } from "./testing/world.ts";

/** Keys that begin with `@` are in another database. */
const BOTH = ["a", "@a", "@b"];

function filled(): { world: World; keyspace: Keyspace } {
  const world = new World();
  const keyspace = makeKeyspace(world);
  keyspace.setOwner(new Owner());
  put(keyspace, 1, { a: "zero", "@a": "other", "@b": "more" });
  return { world, keyspace };
}

/** Counts the key prefixes that have rows in the engine once garbage collection has finished. */
function keyspacesLeft(world: World): number {
  world.elapse(1_000);
  const { rows } = world.get<{ rows: readonly (readonly [Uint8Array, Uint8Array])[] }>((done) =>
    world.engine.range(
      { from: prefixStart(1), to: prefixStart(1_000), rowsMax: 1_000, bytesMax: 1 << 20, values: false },
      done,
    ),
  );
  return new Set(rows.map(([key]) => String(key.subarray(0, 4)))).size;
}

test("keys with the same name in two databases are distinct, also after a restart", () => {
  const { world, keyspace } = filled();
  expect(BOTH.map((key) => peek(keyspace, key))).toEqual(["zero", "other", "more"]);
  expect(keyspace.get(slotOf("a"), latin1Bytes("@a"))).toBeNull();
  flush(world);
  const next = world.crash();
  expect(read(next, keyspaceOf(next), ...BOTH)).toEqual(["zero", "other", "more"]);
});

test("an unflushed database is gone after a crash, and its successor gets its own id", () => {
  const { world } = filled();
  const next = world.crash();
  const keyspace = keyspaceOf(next);
  expect(keyspace.database(OTHER_DATABASE)).toBeUndefined();
  put(keyspace, 1, { "@a": "again" });
  flush(next);
  const last = next.crash();
  expect(read(last, keyspaceOf(last), ...BOTH)).toEqual([null, "again", null]);
});

test("one database is cleared, or all are, and nothing of them is left in the engine", () => {
  const { world, keyspace } = filled();
  flush(world);
  expect(keyspacesLeft(world)).toBe(2);
  keyspace.clear(OTHER_DATABASE);
  expect(BOTH.map((key) => peek(keyspace, key))).toEqual(["zero", null, null]);
  put(keyspace, 2, { "@b": "new" });
  flush(world);
  expect(keyspacesLeft(world)).toBe(2);
  const next = world.crash();
  const found = keyspaceOf(next);
  found.setOwner(new Owner());
  expect(read(next, found, ...BOTH)).toEqual(["zero", null, "new"]);
  found.clear(0);
  put(found, 3, {});
  expect(read(next, found, ...BOTH)).toEqual([null, null, "new"]);
  found.clear();
  put(found, 4, {});
  flush(next);
  expect(read(next, found, ...BOTH)).toEqual([null, null, null]);
});

test("a snapshot includes and replaces all databases, and leaves nothing when it is dropped", () => {
  const { world, keyspace } = filled();
  const chunks = chunksOf(world, keyspace);
  const receiver = new World();
  const old = makeKeyspace(receiver);
  old.setOwner(new Owner());
  put(old, 1, { "@c": "old" });
  flush(receiver);
  const given = receiver.get<IncomingSnapshot>((done) => receiver.store?.receiveSnapshot(old, "snapshot", done));
  for (const chunk of chunks.slice(0, -1)) receiver.get<boolean>((done) => given.add(chunk, done));
  given.drop();
  expect(keyspacesLeft(receiver)).toBe(2);
  expect(read(receiver, old, "@c")).toEqual(["old"]);

  const incoming = receiver.get<IncomingSnapshot>((done) => receiver.store?.receiveSnapshot(old, "snapshot", done));
  for (const chunk of chunks) expect(receiver.get<boolean>((done) => incoming.add(chunk, done))).toBe(true);
  receiver.done((done) => incoming.commit(done));
  incoming.keyspace.setOwner(new Owner());
  expect(read(receiver, incoming.keyspace, ...BOTH, "@c")).toEqual(["zero", "other", "more", null]);
  expect(keyspacesLeft(receiver)).toBe(2);
  const next = receiver.crash();
  expect(read(next, keyspaceOf(next), ...BOTH, "@c")).toEqual(["zero", "other", "more", null]);
});

test("a snapshot resumes with the same bytes from any chunk of any database", () => {
  const { world, keyspace } = filled();
  const reader = world.get<SnapshotReader>((done) => world.store?.openSnapshot(keyspace, done));
  const next = (): Uint8Array => world.get<Uint8Array | undefined>((done) => reader.next(done)) as Uint8Array;
  const chunks = [next(), next(), next()].map((chunk) => chunk.slice());
  for (const [at, chunk] of chunks.entries()) {
    reader.seek(at);
    expect(compareBytes(next(), chunk)).toBe(0);
  }
});

test("replicas with the same rows produce the same snapshot, regardless of flushes and restarts", () => {
  const [steady, restless] = [new World(), new World()];
  const keyspaces = [steady, restless].map((world) => makeKeyspace(world));
  const putIn = (database: number): void => {
    for (const keyspace of keyspaces)
      keyspace.put(withDatabaseNumber(database, slotOf("a")), latin1Bytes("a"), row("same"));
  };
  const applied = (at: number): void => {
    for (const keyspace of keyspaces) keyspace.setAppliedIndex(index(at));
  };
  for (const keyspace of keyspaces) keyspace.setOwner(new Owner());
  putIn(5);
  putIn(2);
  // This flush is inside an entry, as when a replica waits for the rows of its next command.
  keyspaces[1]?.setAppliedIndex(index(0));
  flush(restless);
  applied(1);
  for (const keyspace of keyspaces) keyspace.clear(5);
  putIn(5);
  applied(2);
  flush(restless);
  const next = restless.crash();
  const again = keyspaceOf(next);
  again.setOwner(new Owner());
  const chunks = chunksOf(steady, keyspaces[0] as Keyspace);
  expect(chunks.length).toBe(4);
  expect(chunksOf(next, again)).toEqual(chunks);
});

test("dropping a keyspace drops its databases", () => {
  const { world, keyspace } = filled();
  flush(world);
  world.done((done) => world.store?.dropKeyspace(keyspace, done));
  expect(keyspacesLeft(world)).toBe(0);
});
