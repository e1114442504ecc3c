import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer, type Server } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { groupId, type NodeId } from "../../core/base/index.ts";
import type { ClusterMap } from "../../core/replication/cluster/index.ts";
import { bootstrapPlan } from "../../planning/plan.ts";
import { clusterMapToJson } from "../../planning/plan-json.ts";
import { type ClusterStatus, summarize } from "../../status/status-summary.ts";
import { fileWith, statusOf } from "../../status/testing/status-replies.ts";
import { type CliResult, runCli } from "../testing/run-cli.ts";
import { registerReshard } from "./reshard.ts";
import { MoveTracker } from "./reshard-follow.ts";

/** The move of these tests: slots 0 and 1 go from shard 1 to shard 2. */
const MOVE = { from: 0, to: 1, source: groupId(1), destination: groupId(2) };
const MOVE_REPLY = "*1\r\n*4\r\n:0\r\n:1\r\n:1\r\n:2\r\n";
const EMPTY_REPLY = "*0\r\n";

interface Stage {
  readonly version: number;
  /** The number of slots of `MOVE` that have moved. */
  readonly moved?: number;
  readonly isRunning?: boolean;
  readonly hasOneShard?: boolean;
  readonly isOrdered?: boolean;
}

function mapAt(plan: ClusterMap, { version, moved = 0, isRunning = false, hasOneShard = false }: Stage): ClusterMap {
  const [one, two] = plan.shards as [ClusterMap["shards"][0], ClusterMap["shards"][0]];
  const shards = [
    { ...one, slots: [{ from: moved, to: 8191 }] },
    { ...two, slots: [...(moved === 0 ? [] : [{ from: 0, to: moved - 1 }]), ...two.slots] },
  ];
  const reshard = { target: [{ from: 0, to: 1, group: two.group }], bytesPerSecond: 1 << 20, slots: 2 };
  const coordinator = { ...one, group: groupId(3), slots: [] };
  return {
    ...plan,
    version,
    shards: hasOneShard ? [{ ...one, slots: [{ from: 0, to: 16_383 }] }] : shards,
    slotlessShards: [coordinator],
    coordinator: coordinator.group,
    ...(isRunning && { reshard }),
  };
}

const PLAN = bootstrapPlan(fileWith([1, 2, 3]));
const NODES = [...PLAN.nodes.keys()];
const ORDER = { moves: [MOVE], acceptedBy: NODES[0] };
const OTHER_NODES = NODES.slice(1);

function statusAt(stage: Stage, replying: readonly NodeId[] = NODES): ClusterStatus {
  const map = mapAt(PLAN, stage);
  return summarize(map, new Map(replying.map((node) => [node, statusOf(map, node)])));
}

test("a newer map without the move is no cancellation while the node that accepted the order is silent", () => {
  const tracker = new MoveTracker(statusAt({ version: 5 }), ORDER);
  expect(tracker.observe(statusAt({ version: 6 }, OTHER_NODES))).toBe("unknown");
  expect(tracker.observe(statusAt({ version: 7, isRunning: true }, OTHER_NODES))).toBe("running");
  expect(tracker.observe(statusAt({ version: 6 }, OTHER_NODES))).toBe("unknown");
  expect(tracker.observe(statusAt({ version: 9, moved: 1 }, OTHER_NODES))).toBe("cancelled");
});

test("a move can end before it was seen running", () => {
  const end = (moved: number, replying: readonly NodeId[]): string =>
    new MoveTracker(statusAt({ version: 5 }), ORDER).observe(statusAt({ version: 9, moved }, replying));
  expect([end(2, OTHER_NODES), end(1, NODES)]).toEqual(["complete", "cancelled"]);
});

test("the end of a move that another command started is judged by the slots that have moved", () => {
  const end = (stage: Stage): string =>
    new MoveTracker(statusAt({ version: 7, moved: 1, isRunning: true })).observe(statusAt(stage));
  expect(end({ version: 6 })).toBe("unknown");
  expect(end({ version: 9, moved: 1 })).toBe("cancelled");
  expect(end({ version: 9, moved: 2 })).toBe("complete");
});

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/**
 * Runs a command against a fake node. Each status request gets the next of `stages`, and each order gets `orderReply`.
 * Without `orderReply`, the node closes the connection instead.
 */
async function run(command: string, stages: Stage[], orderReply?: string): Promise<CliResult> {
  const resp = createServer((socket) => {
    socket.on("error", () => {});
    socket.on("data", (request) => {
      if (request.includes("HELLO")) socket.write(`*2\r\n+node_id\r\n+${NODES[0]}\r\n`);
      else if (!request.includes("MOVE-SLOTS")) socket.write(request.includes("PING") ? "+PONG\r\n" : EMPTY_REPLY);
      else if (orderReply === undefined) socket.destroy();
      else socket.write(orderReply);
    });
  });
  const http = createHttpServer((_, response) => {
    const stage = stages.shift() as Stage;
    const map = mapAt(plan, stage);
    const shown = { ...clusterMapToJson(map), settings: { orderedPipelines: stage.isOrdered ?? false } };
    response.end(JSON.stringify({ ...statusOf(map, [...map.nodes.keys()][0] as NodeId), map: shown }));
  });
  const [respPort, httpPort] = [await listen(resp), await listen(http)];
  const file = fileWith([httpPort, 2, 3]);
  const nodes = file.nodes.slice(0, 1).map((node) => ({ ...node, respPort }));
  const plan = bootstrapPlan({ ...file, replicas: 1, nodes });
  return runCli(registerReshard, [...command.split(" "), "--http-port", `${httpPort}`]);
}

test.each([
  [{ hasOneShard: true, isOrdered: true }, /^warning: .* slower .*\n.*`--ordered-pipelines slot`.*\n$/],
  [{ hasOneShard: true }, /^warning: .* in any order.*\n`CONFIG SET ordered-pipelines yes`.*\n$/],
  [{ isOrdered: true }, /^$/],
])("only the move to a second shard warns of shared connections: %j", async (stage, warning) => {
  const result = await run("move-slots 0-1 --to 2 --dry-run", [{ version: 5, ...stage }], MOVE_REPLY);
  expect(result).toMatchObject({ code: 0, err: expect.stringMatching(warning) });
});

const COMPLETE = "The move is complete. The cluster has 2 shards.\n";

test("--wait says that the move is complete", async () => {
  const { code, out } = await run(
    "move-slots 0-1 --to 2 --wait",
    [{ version: 5 }, { version: 9, moved: 2 }],
    MOVE_REPLY,
  );
  expect([code, out]).toEqual([0, expect.stringContaining(`2 slots to move.\n${COMPLETE}`)]);
});

test("--wait with nothing to move waits only for a move that is still deleting old copies", async () => {
  const command = "move-slots 0-1 --to 2 --wait";
  const nothing = "Nothing to move. Shard 2 owns these slots already.\n";
  const ended = { version: 9, moved: 2 };
  expect(await run(command, [ended], EMPTY_REPLY)).toEqual({ code: 0, out: nothing, err: "" });
  const deleting = { version: 8, moved: 2, isRunning: true };
  expect(await run(command, [deleting, ended], EMPTY_REPLY)).toEqual({ code: 0, out: nothing + COMPLETE, err: "" });
  expect(await run("reshard --wait", [ended])).toEqual({ code: 0, out: "No slots are being moved.\n", err: "" });
});

test.each([
  ["times out", "-INDETERMINATE the change of the cluster map timed out\r\n", 1, /^Nothing was changed: /],
  ["loses its connection", undefined, 2, /127\.0\.0\.1:\d+: the connection failed .* Nothing was changed/],
])("a dry run that %s says that nothing was changed", async (_, reply, code, message) => {
  const result = await run("move-slots 0-1 --to 2", [{ version: 5 }], reply);
  expect(result).toEqual({ code, out: "", err: expect.stringMatching(message) });
  expect(result.err).not.toContain("may or may not");
});
