import { describe, expect, test } from "vitest";
import { groupId, SLOT_COUNT } from "../../base/index.ts";
import { NO_BATCH, type OwnedRange, type ShardDescription } from "../../execution/state-machine/index.ts";
import { batchesToCommit, type Descriptions, repairSlots } from "./reconcile.ts";

const BATCH = { term: 7, counter: 3 };
const LAST = SLOT_COUNT - 1;

const range = (from: number, to: number, epoch = 1): OwnedRange => ({ from, to, epoch, seeds: [1, 2] });

const shard = (owned: OwnedRange[], rest: Partial<ShardDescription> = {}): ShardDescription => ({
  finished: NO_BATCH,
  applied: NO_BATCH,
  otherCommits: [],
  prepared: undefined,
  slots: { version: 1, owned, foreign: [] },
  released: [],
  libraryVersion: 0,
  ...rest,
});

/** The groups are numbered from 1. */
const shards = (...all: ShardDescription[]): Descriptions => new Map(all.map((one, at) => [groupId(at + 1), one]));

describe("a prepared transaction", () => {
  const prepared = shard([], { prepared: { id: BATCH, releases: false, acquires: [] } });

  test("is committed if it has a record, or if another shard has applied it", () => {
    expect(batchesToCommit(shards(prepared, prepared), [BATCH])).toEqual([1, 2]);
    expect(batchesToCommit(shards(prepared, shard([], { applied: BATCH })), [])).toEqual([1]);
  });

  test("is discarded otherwise", () => {
    expect(batchesToCommit(shards(prepared, prepared), [{ term: 7, counter: 2 }])).toEqual([]);
  });
});

describe("a prepared handover", () => {
  const source = shard([range(0, 99)], { prepared: { id: BATCH, releases: true, acquires: [] } });
  const destination = shard([], { prepared: { id: BATCH, releases: false, acquires: [range(0, 9, 2)] } });

  test("is completed without a record, also if the source is stale or gone", () => {
    expect(batchesToCommit(shards(source, destination), [])).toEqual([1, 2]);
    expect(batchesToCommit(shards(shard([range(0, 99)]), destination), [])).toEqual([2]);
    expect(batchesToCommit(shards(shard([]), destination), [])).toEqual([2]);
  });

  test("is discarded if the source has gone on with the slots", () => {
    expect(batchesToCommit(shards(shard([range(0, 99)], { finished: BATCH }), destination), [])).toEqual([]);
  });

  test("is discarded if a stale destination has it, and the slots have gone to another shard since", () => {
    const later = { term: 7, counter: 4 };
    const emptied = shard([range(10, 99)], { finished: later, applied: later });
    const owner = shard([range(0, 9, 2)], { finished: later, applied: later });
    const nextOwner = shard([], { prepared: { id: later, releases: false, acquires: [range(0, 9, 2)] } });
    expect(batchesToCommit(shards(emptied, destination, owner), [])).toEqual([]);
    expect(batchesToCommit(shards(emptied, destination, nextOwner), [])).toEqual([3]);
  });

  test("is discarded despite its record if the destination has lost it", () => {
    expect(batchesToCommit(shards(source, shard([])), [BATCH])).toEqual([]);
  });
});

describe("slots", () => {
  /** The map has seen slots 0 to 9 move from shard 1 to shard 2. */
  const layout = [
    { from: 0, to: 9, group: groupId(2), epoch: 2 },
    { from: 10, to: LAST, group: groupId(1), epoch: 1 },
  ];
  const rest = range(10, LAST);
  const repair = (...all: ShardDescription[]) => {
    const { claims, changed, emptied } = repairSlots(shards(...all), layout);
    return { first: claims[0], changed: [...changed].sort((one, other) => one - other), emptied };
  };

  test("stay as they are if the shards agree with the map", () => {
    expect(repair(shard([rest]), shard([range(0, 9, 2)]))).toMatchObject({ changed: [], emptied: [] });
  });

  test("are taken from a stale owner", () => {
    const first = { to: 9, group: 2, epoch: 2 };
    expect(repair(shard([range(0, LAST)]), shard([range(0, 9, 2)]))).toMatchObject({ first, changed: [1, 2] });
  });

  test("go back to a source that has all rows, with an epoch above the map's", () => {
    const expected = { first: { to: 9, group: 1, epoch: 3 }, changed: [1, 2], emptied: [] };
    expect(repair(shard([rest], { released: [range(0, 9)] }), shard([]))).toMatchObject(expected);
    expect(repair(shard([range(0, LAST)]), shard([]))).toMatchObject(expected);
  });

  test("start empty if no copy is complete", () => {
    const first = { to: 9, group: 2, epoch: 3 };
    expect(repair(shard([rest]), shard([]))).toMatchObject({ first, changed: [2], emptied: [{ from: 0, to: 9 }] });
  });
});
