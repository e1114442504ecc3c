import { randomBytes } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import type { ObjectStore } from "../types.ts";

export async function namesIn(store: ObjectStore, folder: string, after?: string): Promise<string[]> {
  const names: string[] = [];
  for await (const { name } of store.list(folder, after)) names.push(name);
  return names;
}

async function* inPieces(bytes: Buffer, failure?: Error): AsyncGenerator<Buffer> {
  for (let at = 0; at < bytes.length; at += 100_003) yield bytes.subarray(at, at + 100_003);
  if (failure !== undefined) throw failure;
}

/** Defines the tests that every store must pass. `open` returns an empty store. */
export function testObjectStore(open: () => Promise<ObjectStore>, sizes: readonly number[]): void {
  test("a check of the permission to write leaves nothing in the listings", async () => {
    const store = await open();
    await store.checkWrites();
    expect([await namesIn(store, ""), await store.folders("")]).toEqual([[], []]);
  });

  test.for(sizes)("an object of %i bytes is read back, and a failed write leaves it unchanged", async (size) => {
    const [store, name, bytes] = [await open(), "a b/ü+%41&?#.x", randomBytes(size)];
    expect(await store.get(name)).toBeUndefined();
    await expect(buffer(store.read(name))).rejects.toThrow("SHERD_OBJECT_MISSING");
    await store.put(name, Buffer.from("earlier"));
    await store.put(name, inPieces(bytes));
    const failure = new Error("the source has failed");
    await expect(store.put(name, inPieces(Buffer.alloc(size + 1), failure))).rejects.toBe(failure);
    expect(bytes.equals(await buffer(store.read(name)))).toBe(true);
    expect(bytes.equals((await store.get(name)) as Uint8Array)).toBe(true);
    expect(await store.get(name, 5)).toEqual(bytes.subarray(0, 5));
    expect(await namesIn(store, "a b/")).toEqual([name]);
  });

  test("one of several writers creates an object, and can repeat its call", async () => {
    const store = await open();
    const contents = Array.from({ length: 8 }, (_, at) => Buffer.alloc(at + 1));
    const race = () => Promise.all(contents.map((content) => store.create("one", content)));
    const results = await race();
    expect(contents.filter((_, at) => results[at])).toEqual([await store.get("one")]);
    expect(await race()).toEqual(results);
    expect([await namesIn(store, ""), await store.folders("")]).toEqual([["one"], []]);
  });

  test("a listing has only the direct entries of a folder, in order", async () => {
    const store = await open();
    expect([await namesIn(store, "a/"), await store.folders("")]).toEqual([[], []]);
    for (const name of ["a/3", "a/1", "a/2", "a/c/1", "a/b/1", "ab"]) await store.put(name, Buffer.from(name));
    expect(await namesIn(store, "a/")).toEqual(["a/1", "a/2", "a/3"]);
    expect(await namesIn(store, "a/", "a/1")).toEqual(["a/2", "a/3"]);
    expect(await store.folders("a/")).toEqual(["a/b/", "a/c/"]);
    await store.remove(["a/2", "a/missing", "missing/1"]);
    expect(await namesIn(store, "a/")).toEqual(["a/1", "a/3"]);
    store.close();
    await expect(store.get("ab")).rejects.toThrow("SHERD_INTERRUPTED");
  });
}
