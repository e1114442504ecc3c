import fc from "fast-check";
import { expect, test } from "vitest";
import { groupId, index, term } from "../../base/index.ts";
import { type Entry, EntryKind } from "../../raft/index.ts";
import { CommittedEntries } from "./committed-entries.ts";

const LIMIT = 4_000;
const ENTRY_BYTES_MAX = 3_000;

/** A replica whose reads of the WAL complete when the test says so. */
class World {
  readonly wal: Entry[] = [];
  readonly reads: ((hasMoved: boolean) => void)[] = [];
  /** The row in which a recovery records its term. */
  forcedTerm: Uint8Array | undefined;
  readonly replica = {
    group: groupId(1),
    leads: false,
    keyspace: { system: () => this.forcedTerm } as never,
    wake: () => void (this.wakes += 1),
  };
  wakes = 0;
  released = 0;
  readonly entries = new CommittedEntries(
    {
      queuedEntryBytesMax: LIMIT,
      raft: { release: (_, at) => void (this.released = at) },
      log: {
        read: (_, from, to, bytesMax, done) => {
          let bytes = 0;
          const fits = ({ data }: Entry, at: number): boolean => (bytes += data.length + 128) <= bytesMax || at === 0;
          this.reads.push((hasMoved) => done(hasMoved ? [] : this.wal.slice(from - 1, to - 1).filter(fits)));
        },
      },
    },
    this.replica,
  );

  commit(lengths: readonly number[], kind: EntryKind = EntryKind.normal): void {
    const at = this.wal.length;
    for (const length of lengths)
      this.wal.push({ index: index(this.wal.length + 1), term: term(1), kind, data: new Uint8Array(length) });
    this.entries.push(this.wal.slice(at));
  }

  /** Applies all entries, and returns them. */
  drain(): Entry[] {
    const applied: Entry[] = [];
    while (this.entries.length > 0) {
      const { first } = this.entries;
      if (first === undefined) this.reads.shift()!(false);
      else applied.push(first);
      if (first !== undefined) this.entries.shift();
    }
    return applied;
  }
}

const steps = fc.oneof(
  fc.array(fc.nat(ENTRY_BYTES_MAX), { minLength: 1, maxLength: 6 }),
  fc.constantFrom("apply", "apply", "read", "read moved entries"),
  fc.constant("apply"),
);

test("a follower gets each entry once and in order, and keeps only a bounded part of them in any memory", () => {
  fc.assert(
    fc.property(fc.array(steps, { maxLength: 200, size: "max" }), (drawn) => {
      const world = new World();
      const { entries, wal } = world;
      const applied: Entry[] = [];
      for (const step of drawn) {
        if (Array.isArray(step)) world.commit(step);
        else if (step !== "apply") world.reads.shift()?.(step !== "read");
        else if (entries.first !== undefined) {
          applied.push(entries.first);
          entries.shift();
        }
        const inCore = wal.slice(Math.max(world.released, applied.length));
        for (const held of [[...entries.inMemory()], inCore])
          expect(held.reduce((sum, { data }) => sum + data.length, 0)).toBeLessThanOrEqual(LIMIT + ENTRY_BYTES_MAX);
        expect(entries.length).toBe(wal.length - applied.length);
        expect(world.reads.length).toBeLessThanOrEqual(1);
      }
      expect([...applied, ...world.drain()].map((entry) => entry.index)).toEqual(wal.map((entry) => entry.index));
      expect(entries.bytes).toBe(0);
    }),
    { numRuns: 50 },
  );
});

test("the next entries are read while half of the memory is still to be applied, and their arrival wakes the replica", () => {
  const world = new World();
  world.commit(Array(40).fill(272));
  while (world.reads.length === 0) world.entries.shift();
  expect([...world.entries.inMemory()]).toHaveLength(LIMIT / 2 / 400);
  world.reads.shift()!(false);
  expect(world.wakes).toBe(1);
});

test("a leader starts no backlog, and releases none of its entries behind an earlier one", () => {
  const world = new World();
  world.replica.leads = true;
  world.commit([LIMIT, LIMIT, LIMIT]);
  expect([world.entries.backlogLength, world.released]).toEqual([0, 0]);
  world.replica.leads = false;
  world.commit([1]);
  world.replica.leads = true;
  world.commit([1]);
  expect([world.entries.backlogLength, world.released]).toEqual([2, 4]);
  expect(world.drain().map((entry) => entry.index)).toEqual([1, 2, 3, 4, 5]);
});

test("a read that was in flight at a snapshot adds nothing afterwards", () => {
  const world = new World();
  world.commit([LIMIT, LIMIT, LIMIT]);
  world.entries.shift();
  world.entries.clear();
  world.commit([LIMIT, LIMIT]);
  expect(world.drain().map((entry) => entry.index)).toEqual([4, 5]);
});

test("a change of members from before a recovery is read back as an empty entry", () => {
  const world = new World();
  world.forcedTerm = Uint8Array.of(2, 0, 0, 0, 0, 0, 0, 0);
  world.commit([LIMIT]);
  world.commit([5], EntryKind.confChangeV2);
  expect(world.drain()[1]).toMatchObject({ kind: EntryKind.normal, data: { length: 0 } });
});
