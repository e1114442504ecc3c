import { expect, test, vi } from "vitest";
import { type CopiedGroup, RecordedCluster } from "../../core/archive/testing/recorded-cluster.ts";
import { latin1 } from "../../core/base/index.ts";
import type { GroupRows, ReplayInput } from "../archive/types.ts";
import { mustCover } from "../data/index.ts";
import { openReplay, rehearse } from "./index.ts";

const OPTIONS = { users: false, isInterrupted: () => false };

async function* streamOf<Item>(items: readonly Item[]): AsyncGenerator<Item> {
  yield* items;
}

const rowsOf = (base: readonly CopiedGroup[]): GroupRows[] =>
  base.map((one) => ({ ...one, chunks: () => streamOf(one.chunks) }));

const inputOf = ({ map, base, runs }: RecordedCluster, atMs = 0): ReplayInput => ({
  map,
  base: rowsOf(base),
  runs: () => streamOf(runs),
  point: { atMs },
});

test("the source has the keys of the restore point, with expiry times that have passed since", async () => {
  const cluster = new RecordedCluster();
  const atMs = cluster.clock.nowMs + 1_000;
  cluster.direct(`set a 1 pxat ${atMs + 1}`);
  cluster.base = cluster.copy();
  cluster.direct("incr a");
  cluster.direct(`set b 1 pxat ${atMs}`);
  cluster.clock.nowMs = atMs;
  cluster.direct("set c 1");
  const source = await openReplay(inputOf(cluster, atMs), OPTIONS);
  const found: unknown[] = [];
  const coverage = await source.read({
    take: async (records) =>
      void found.push(
        ...records.map(({ key, value, expiresAtMs }) => [latin1(key), latin1(value as Uint8Array), expiresAtMs]),
      ),
    leaveOut: async (key) => void found.push(key),
  });
  await source.close();
  mustCover(coverage);
  expect(found).toEqual([["a", "2", atMs + 1]]);
  await expect(openReplay(inputOf(cluster, atMs), { ...OPTIONS, isInterrupted: () => true })).rejects.toThrow(
    "SHERD_INTERRUPTED",
  );
});

test("a rehearsal names a row that the log does not explain", async () => {
  const [cluster, other] = [new RecordedCluster(), new RecordedCluster()];
  cluster.run("mset a 1 b 1");
  other.run("mset a 1 b 2");
  const next = rowsOf(cluster.copy());
  cluster.run("mset a 3 c 3");
  const { rows, differences } = await rehearse(inputOf(cluster), next, OPTIONS);
  expect(differences).toEqual([]);
  expect(rows).toBeGreaterThan(2);
  expect((await rehearse(inputOf(other), next, OPTIONS)).differences).toEqual([
    expect.stringMatching(/^shard 1 at entry \d+: key "b" in database 0$/),
  ]);
});

test("the log is downloaded once, however many frames of the spool it fills", async () => {
  const cluster = new RecordedCluster();
  for (let at = 0; at < 50; at += 1) cluster.direct(`set k${at} ${"v".repeat(50_000)}`);
  const runs = vi.fn(() => streamOf(cluster.runs));
  const source = await openReplay({ ...inputOf(cluster, cluster.clock.nowMs + 1_000), runs }, OPTIONS);
  await source.close();
  expect([source.total, runs.mock.calls.length]).toEqual([50, 1]);
});

test("a base that cannot fit into the temporary directory is refused before it is read", async () => {
  const input = inputOf(new RecordedCluster());
  const chunks = vi.fn(() => streamOf([]));
  const base = input.base.map((rows) => ({ ...rows, bytes: 2 ** 50, chunks }));
  await expect(openReplay({ ...input, base }, OPTIONS)).rejects.toThrow(/SHERD_DISK_FULL.*TMPDIR/s);
  expect(chunks).not.toHaveBeenCalled();
});
