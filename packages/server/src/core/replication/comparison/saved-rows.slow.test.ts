import { expect, test } from "vitest";
import { latin1Bytes } from "../../base/index.ts";
import { SAVED_BYTES_MAX, SAVED_FILES_MAX } from "./limits.ts";
import { PinnedRange } from "./pinned-range.ts";
import { FIRST_POSITION, hashOf } from "./row-hash.ts";

/** Has a replica save rows of the given sizes to `files`. Without `files`, writes fail. */
function save(files: Map<string, Uint8Array> | undefined, atMs: number, sizes: number[] = []) {
  const rows = sizes.map((size, at) => ({
    key: latin1Bytes(`\xff\xff\x40row${at}`),
    value: new Uint8Array(size),
    isValid: true,
  }));
  const events: string[] = [];
  const disk = {
    list: () =>
      [...(files?.keys() ?? [])].map((path) => path.split("/")[1]).sort((a = "", b = "") => a.localeCompare(b)),
    tryWriteFile: (path: string, bytes: Uint8Array) => (files === undefined ? "full" : void files.set(path, bytes)),
    removeFile: (path: string) => files?.delete(path),
  };
  const ignore = (): void => {};
  const services = {
    disk,
    env: { monotonicMs: () => 0, log: ignore },
    store: { stats: {}, flushToTables: ignore },
    eligibility: {},
    counts: {},
    wake: ignore,
  };
  const raw = (database: number, _from: unknown, _to: unknown, done: (found: unknown) => void): void =>
    done({ rows: database === 0 ? rows : [], complete: true });
  const replica = {
    group: 1,
    term: 1,
    keyspace: { discardRows: () => events.push("discarded") },
    stateMachine: {
      keyspace: { database: (number: number) => ({ number }) },
      applied: { confState: { voters: [1, 2, 3] } },
    },
    clusterSnapshots: { pinPresentRows: (done: (pinned: unknown) => void) => done({ raw, close: ignore }) },
  };
  const throttle = { allows: () => true, charge: ignore };
  const range = { id: 1, from: FIRST_POSITION, to: undefined, bytesMax: SAVED_BYTES_MAX };
  const pinned = new PinnedRange(services as never, throttle as never, replica as never, range);
  pinned.onRequest({ kind: "save", atMs, rowHashes: rows.map((row) => hashOf(0, row) ?? 0) }, ({ kind }) =>
    events.push(kind),
  );
  pinned.resume();
  return { replica, events, discard: () => pinned.onRequest({ kind: "discard" }, ignore) };
}

test("the file of a rebuilt replica outlasts those of undecided mismatches", () => {
  const files = new Map<string, Uint8Array>();
  save(files, 100).discard();
  for (let atMs = 101; atMs < 200; atMs += 1) save(files, atMs);
  expect(files.has("mismatches/100-shard-1.jsonl")).toBe(true);
  expect(files.size).toBe(SAVED_FILES_MAX + 2);
});

test("a replica that cannot save its rows keeps them", () => {
  const { events, discard } = save(undefined, 100);
  discard();
  expect(events).toEqual(["working", "lost"]);
});

test.each([
  [1, true],
  [2, false],
])("an order of term 1 that arrives in term %i discards the rows: %s", (term, isObeyed) => {
  const { replica, events, discard } = save(new Map(), 100);
  replica.term = term;
  discard();
  expect(events.includes("discarded")).toBe(isObeyed);
});

test("a row that is too large does not shorten later ones", () => {
  const files = new Map<string, Uint8Array>();
  save(files, 100, [SAVED_BYTES_MAX, 500]);
  const lines = String.fromCharCode(...(files.get("mismatches/100-shard-1.jsonl") ?? []))
    .trim()
    .split("\n");
  expect(lines.map((line) => line.includes("isTruncated"))).toEqual([true, false]);
});
