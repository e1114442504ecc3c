import { afterEach, expect, test, vi } from "vitest";
import type { CopyStatus } from "../../core/replication/replica/index.ts";
import { bootstrapPlan } from "../../planning/plan.ts";
import { type ClusterStatus, summarize } from "../../status/status-summary.ts";
import { fileWith, statusOf } from "../../status/testing/status-replies.ts";
import { type FoundNode, waitUntilReady } from "../agent/nodes.ts";
import type { AgentClient } from "../agent/options.ts";
import { waitForCluster } from "../wait.ts";
import type { AdminClient } from "./client.ts";
import { CopyWatch, copyLines } from "./copy-progress.ts";

const MIB = 1024 * 1024;
const map = bootstrapPlan(fileWith([1, 2, 3]));

/** The leaders of the shards report these copies to the last node. */
function statusWith(...copies: readonly Omit<CopyStatus, "replica">[]): ClusterStatus {
  const ids = [...map.nodes.keys()];
  const replyOf = (id: (typeof ids)[number]) =>
    statusOf(map, id, (status) => {
      const copy = copies[status.group - 1];
      const to = map.shards[status.group - 1]?.replicas.find(({ node }) => node === ids[2]);
      return copy && to ? { ...status, copies: [{ ...copy, replica: to.replica }] } : status;
    });
  return summarize(map, new Map(ids.map((id) => [id, replyOf(id)])));
}

afterEach(() => vi.restoreAllMocks());

test("each phase has its line, and a waiting copy names the one ahead of it", () => {
  const sizes = { bytes: 100 * MIB, totalBytes: 900 * MIB };
  const lines = [
    statusWith(
      { phase: "waiting", bytes: 0 },
      { phase: "copying", ...sizes, bytesPerSecond: 20 * MIB, remainingMs: 40_000 },
    ),
    statusWith(
      { phase: "interrupted", ...sizes, cause: "receiver-silent" },
      { phase: "catching-up", ...sizes, entriesLeft: 9_000, remainingMs: 3_000 },
    ),
  ].flatMap(({ copies }) => copyLines(copies));
  expect(lines).toEqual([
    "Copy of shard 2 from node-2 to node-3: 100 MiB of about 900 MiB at 20 MiB/s, 40s left.",
    "Copy of shard 1 from node-1 to node-3: waiting, because node-3 is receiving shard 2.",
    "Copy of shard 1 from node-1 to node-3: interrupted at 100 MiB of about 900 MiB, because the receiver stopped answering.",
    "Copy of shard 2 from node-2 to node-3: catching up from the log, 9,000 entries behind, 3s left.",
  ]);
});

test("a copy that keeps beginning again stops counting as progress", () => {
  const watch = new CopyWatch();
  const advanced = [5, 0, 5, 0, 5, 0, 5].filter((bytes) => watch.hasAdvanced(statusWith({ phase: "copying", bytes })));
  expect(advanced).toHaveLength(3);
});

test.each([
  ["counts while it is behind", ["catching-up"], 1_000, true],
  ["does not count if it cannot catch up", ["catching-up", "copy-impossible"], 1_000, false],
  ["does not count if it is current", ["catching-up"], 1, false],
  ["does not count if its node is current", [], 1_000, false],
])("a replica that advances while its lag grows %s", (_, kinds: string[], lag, counts) => {
  const status = statusWith();
  const problems = kinds.map((kind) => ({ kind, unready: false, text: "" }));
  const at = (step: number): ClusterStatus => ({
    ...status,
    nodes: status.nodes.map((node) => ({ ...node, problems })),
    groups: status.groups.map((shard) => ({
      ...shard,
      replicas: shard.replicas.map((replica) => ({ ...replica, applied: 100 * step, lag: lag * step })),
    })),
  });
  const watch = new CopyWatch();
  expect([1, 2, 2].map((step) => watch.hasAdvanced(at(step)))).toEqual([false, counts, false]);
});

/** Returns a function that yields the next number, and lets an hour pass. */
function hourly(numbers: readonly number[]): () => number | undefined {
  let hours = 0;
  vi.spyOn(performance, "now").mockImplementation(() => hours * 3_600_000);
  vi.spyOn(process.stderr, "write").mockReturnValue(true);
  return () => numbers[hours++];
}

test.each([
  ["outlasts a copy that advances", [1, 2], {}, 0],
  ["gives up on a copy that stands still", [1, 1], {}, 1],
  ["keeps to an explicit timeout", [1, 2], { timeout: 300 }, 1],
])("wait --ready %s", async (_, steps, options, code) => {
  const next = hourly(steps);
  const status = (bytes = next()) =>
    Promise.resolve(bytes === undefined ? statusWith() : statusWith({ phase: "copying", bytes }));
  expect(await waitForCluster({ status: () => status() } as AdminClient, { ready: true, ...options })).toBe(code);
});

test.each([
  ["receivedBytes", [1, 2], 0],
  ["receivedBytes", [1, 1], 1],
  ["entriesApplied", [1, 2], 0],
])("if a hosted node reports %s of %j, the wait for it leaves %i nodes unready", async (field, steps, unready) => {
  const next = hourly(steps);
  const request = () => {
    const value = next();
    const node = {
      name: "a",
      state: value ? "starting" : "ready",
      progress: { receivedBytes: 0, entriesBehind: 9, [field]: value },
    };
    return Promise.resolve({ clusters: [{ location: "demo", nodes: [node] }] });
  };
  const found = { location: "demo", report: { name: "a" } } as FoundNode;
  expect(await waitUntilReady(request as unknown as AgentClient, [found])).toHaveLength(unready);
});
