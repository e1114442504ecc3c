import { expect, test } from "vitest";
import { clusterId, groupId, index, LEVEL_NEWEST, META_GROUP } from "../../base/index.ts";
import { OK } from "../../execution/commands/index.ts";
import { type ClusterMap, editMap, emptyMap } from "../../replication/cluster/index.ts";
import {
  ARCHIVE_LEASE_MS,
  ARCHIVE_LEASES_MAX,
  ARCHIVE_PROGRESS_MS,
  ARCHIVER_SILENT_MS,
  ArchiveLeases,
  OTHER_LEASES_WAIT_MS,
  RECORD_INTERVAL_MS,
} from "./leases.ts";

const SHARD = groupId(1);
const NOTHING = Number.POSITIVE_INFINITY;
const START_MS = 1_800_000_000_000;
const from = (first: number) => new Map([[SHARD, index(first)]]);

function started(current: ClusterMap = emptyMap(clusterId("a".repeat(40)))) {
  let nowMs = START_MS;
  const listeners: ((map: ClusterMap) => void)[] = [];
  const map = { current, onChange: (listener: (map: ClusterMap) => void) => void listeners.push(listener) };
  const leases = new ArchiveLeases({
    env: { monotonicMs: () => nowMs, wallMs: () => nowMs, log: () => undefined },
    log: { pinForArchive: () => undefined },
    map,
    mapChanges: {
      edit(make, done) {
        const edit = make(map.current);
        if (typeof edit === "object") map.current = editMap(map.current, edit, map.current.version + 1, LEVEL_NEWEST);
        for (const listener of listeners) listener(map.current);
        done(OK);
      },
    },
  });
  const pass = (ms: number): number => {
    nowMs += ms;
    leases.tick(nowMs);
    return nowMs;
  };
  return { leases, map, pass, listeners };
}

test("the slowest archive decides until its lease ends, and unknown shards are kept whole", () => {
  const { leases, pass } = started();
  expect(leases.firstKept(SHARD)).toBe(NOTHING);
  leases.renew("slow", from(5), undefined);
  pass(ARCHIVE_LEASE_MS - 1);
  leases.renew("fast", from(9), undefined);
  expect([SHARD, groupId(2), META_GROUP].map((group) => leases.firstKept(group))).toEqual([5, 0, NOTHING]);
  pass(1);
  expect(leases.firstKept(SHARD)).toBe(9);
});

test("a lease beyond the limit is refused, while the others can be renewed", () => {
  const { leases } = started();
  for (let at = 0; at < ARCHIVE_LEASES_MAX; at += 1) expect(leases.renew(`${at}`, from(5), undefined)).toBe(OK);
  expect(leases.renew("further", from(1), undefined).type).toBe("error");
  expect(leases.renew("0", from(6), undefined)).toBe(OK);
});

test("a restarted node keeps everything for a limited time, and still knows a restorable time", () => {
  const before = started();
  before.leases.renew("one", from(5), START_MS);
  const [renewed, abandoned] = [started(before.map.current), started(before.map.current)];
  renewed.leases.renew("one", from(7), undefined);
  expect(renewed.leases.firstKept(SHARD)).toBe(0);
  renewed.pass(OTHER_LEASES_WAIT_MS);
  expect(renewed.leases.firstKept(SHARD)).toBe(7);
  abandoned.pass(ARCHIVE_LEASE_MS - 1);
  expect(abandoned.leases.firstKept(SHARD)).toBe(0);
  abandoned.pass(1);
  expect([abandoned.leases.firstKept(SHARD), abandoned.leases.restorableTimesMs]).toEqual([NOTHING, [START_MS]]);
});

test("the map changes once per interval, ignores a time in the future, and can forget the archive", () => {
  const { leases, map, pass } = started();
  for (let ms = 0; ms < 3 * RECORD_INTERVAL_MS; ms += 1_000) leases.renew("one", from(5), pass(1_000));
  leases.renew("one", from(5), 2 * START_MS);
  expect([map.current.version, leases.restorableTimesMs]).toEqual([3, [pass(0)]]);
  leases.forget(() => undefined);
  expect([leases.firstKept(SHARD), leases.restorableTimesMs]).toEqual([NOTHING, []]);
});

test("a stopped archive outlasts its lease and a restart, until it is forgotten", () => {
  const { leases, map, pass } = started();
  leases.renew("stopped", from(5), START_MS);
  leases.renew("running", from(9), pass(2 * ARCHIVE_LEASE_MS));
  expect(leases.restorableTimesMs).toEqual([START_MS, pass(0)]);
  expect(started(map.current).leases.restorableTimesMs).toContain(START_MS);
  leases.forget(() => undefined);
  leases.renew("running", from(9), pass(1));
  expect(leases.restorableTimesMs).toEqual([pass(0)]);
});

test("abandoned archives make room for a new one", () => {
  const { leases, pass } = started();
  for (let at = 0; at <= ARCHIVE_LEASES_MAX; at += 1) leases.renew(`${at}`, from(5), pass(ARCHIVE_LEASE_MS));
  expect(leases.restorableTimesMs).toHaveLength(ARCHIVE_LEASES_MAX);
  expect(leases.restorableTimesMs).toContain(pass(0));
});

test("a withdrawn time is gone from the map, and from a node that only sees the map", () => {
  const { leases, map, pass } = started();
  leases.renew("one", from(5), START_MS);
  const other = started(map.current);
  for (const _ of [1, 2]) leases.renew("one", from(5), "withdrawn");
  other.map.current = map.current;
  for (const listener of other.listeners) listener(map.current);
  expect([leases.restorableTimesMs, other.leases.restorableTimesMs, map.current.version]).toEqual([[0], [0], 2]);
  leases.renew("one", from(5), pass(1));
  expect(started(map.current).leases.restorableTimesMs).toEqual([pass(0)]);
});

test("an archiver has a pin only while it stores entries or reads a base", () => {
  const { leases, pass } = started();
  const pinAfterRenewal = (first: number): number => {
    leases.renew("archive", from(first), undefined);
    return leases.firstPinned(SHARD);
  };
  leases.renew("absent", from(1), undefined);
  expect([5, 6, 6].map(pinAfterRenewal)).toEqual([NOTHING, 6, 6]);
  pass(ARCHIVE_PROGRESS_MS);
  expect(pinAfterRenewal(6)).toBe(NOTHING);
  leases.onBaseRead();
  expect(pinAfterRenewal(6)).toBe(6);
});

test("an archiver that waits is counted, but keeps no entries and shows no backup", () => {
  const { leases, pass } = started();
  for (const id of ["one", "two", "two"]) leases.setWaiting(id, true);
  expect(leases.archivers).toEqual({ active: 0, waiting: 2 });
  expect([leases.firstKept(SHARD), leases.restorableTimesMs]).toEqual([NOTHING, []]);
  leases.setWaiting("one", false);
  leases.renew("archive", from(1), START_MS);
  expect(leases.archivers).toEqual({ active: 1, waiting: 1 });
  pass(ARCHIVER_SILENT_MS);
  expect(leases.archivers).toEqual({ active: 0, waiting: 0 });
});
