import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer, type Server } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { LEVEL_1, LEVEL_NEWEST, LEVEL_SERVED_MIN, type Level, type NodeId } from "../core/base/index.ts";
import { Role } from "../core/raft/index.ts";
import { type ClusterMap, editMap } from "../core/replication/cluster/index.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { clusterMapToJson } from "../planning/plan-json.ts";
import { fileWith, statusOf } from "../status/testing/status-replies.ts";
import { register } from "./cluster.ts";
import { runCli } from "./testing/run-cli.ts";

const HOST = "127.0.0.1";

async function listening(server: Server): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, HOST, resolve));
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

const withCoordinator = (map: ClusterMap): ClusterMap =>
  editMap(map, { expected: 0, newShard: { nodes: [...map.nodes.keys()], isCoordinator: true } }, 1);

/** Starts three fake nodes that support the levels `newest`. They record CLUSTER FINISH-UPGRADE and send `reply`. */
async function cluster(newest: readonly Level[], reply = "+OK", hasLeaders = true) {
  const asked: string[] = [];
  let level = LEVEL_1;
  const resp = (at: number): Server =>
    createServer((socket) =>
      socket
        .on("error", () => socket.destroy())
        .on("data", (bytes) => {
          const argv = bytes
            .toString()
            .split("\r\n")
            .filter((word) => /^[^*$]/.test(word));
          if (argv[0] === "HELLO")
            return void socket.write(`*2\r\n+node_id\r\n+${[...(map as ClusterMap).nodes.keys()][at]}\r\n`);
          if (argv[0] !== "CLUSTER") return void socket.write("+PONG\r\n");
          asked.push(argv.join(" "));
          if (reply === "+OK") level = LEVEL_NEWEST;
          socket.write(`${reply}\r\n`);
        }),
    );
  const respPorts = await Promise.all(newest.map((_, at) => listening(resp(at))));
  let map: ClusterMap | undefined;
  const httpPorts = await Promise.all(
    newest.map((speaks, at) =>
      listening(
        createHttpServer((_, response) => {
          const known = level === LEVEL_1 ? (map as ClusterMap) : withCoordinator(map as ClusterMap);
          const status = statusOf(known, [...known.nodes.keys()][at] as NodeId, (group) => ({
            ...group,
            level,
            ...(hasLeaders ? {} : { role: Role.follower, leader: undefined }),
          }));
          const levels = { newest: speaks, marked: level, least: LEVEL_1, without: [], inForce: level };
          response.end(JSON.stringify({ ...status, levels, map: clusterMapToJson(known) }));
        }),
      ),
    ),
  );
  const file = fileWith(httpPorts);
  map = bootstrapPlan({
    ...file,
    nodes: file.nodes.map((node, at) => ({ ...node, respPort: respPorts[at] as number })),
  });
  return { asked, flags: ["cluster", "upgrade", "--http-port", `${httpPorts[0]}`] };
}

test("upgrade shows each node's format level and what blocks the upgrade", async () => {
  const { flags } = await cluster([LEVEL_NEWEST, LEVEL_SERVED_MIN, 2]);
  const { code, out } = await runCli(register, flags);
  expect(code).toBe(0);
  expect(out).toMatch(new RegExp(`^node-1 +ready +${LEVEL_NEWEST} +1$`, "m"));
  expect(out).toMatch(new RegExp(`^node-2 +ready +${LEVEL_SERVED_MIN} +1$`, "m"));
  expect(out).toMatch(
    /\nnode-2: runs an older version of sherd: restart it with this version\nnode-3: runs an older version/,
  );
});

test("--finish sends the lost nodes to one node, and waits until the level is enabled", async () => {
  const { flags, asked } = await cluster([2, LEVEL_NEWEST, LEVEL_NEWEST]);
  const { code, out } = await runCli(register, [...flags, "--finish", "--without", "x", "--without", "y"]);
  expect(asked).toEqual(["CLUSTER FINISH-UPGRADE x y"]);
  expect([code, out.split("\n").at(-2)]).toEqual([
    0,
    `Format level ${LEVEL_NEWEST} is enabled. No node can be downgraded to a release with a lower level.`,
  ]);
  expect((await runCli(register, [...flags, "--finish"])).code).toBe(0);
  expect(asked).toHaveLength(1);
});

test.each([[[]], [["--finish"]]])("upgrade %j gives no verdict on a node of a later release", async (more) => {
  const { flags, asked } = await cluster([LEVEL_NEWEST, LEVEL_NEWEST + 1, LEVEL_NEWEST]);
  const { code, out, err } = await runCli(register, [...flags, ...more]);
  expect([code, out, asked]).toEqual([2, "", []]);
  expect(err).toMatch(`node-2 supports format level ${LEVEL_NEWEST + 1}`);
  expect(err).toMatch("Install the version of sherd that node-2 runs");
});

test("--finish prints the node's reason for a rejection", async () => {
  const { flags } = await cluster([LEVEL_NEWEST, LEVEL_NEWEST, LEVEL_NEWEST], "-ERR node-3 cannot be reached");
  expect(await runCli(register, [...flags, "--finish"])).toEqual({
    code: 1,
    out: "",
    err: "Nothing was changed: node-3 cannot be reached.\n",
  });
  expect(await runCli(register, [...flags, "--without", "x"])).toMatchObject({ code: 2 });
});

test.each([
  [false, /^Nothing was changed: the cluster map has no quorum/],
  [true, /^Nothing was changed: (?!.*quorum)/],
])("LOADING is explained as a missing quorum unless the map has a leader (%s)", async (hasLeaders, message) => {
  const { flags } = await cluster([4, 4, 4], "-LOADING the node has not loaded the ACL users", hasLeaders);
  const { code, err } = await runCli(register, ["cluster", "drain", "node-2", ...flags.slice(2)]);
  expect([code, err]).toEqual([1, expect.stringMatching(message)]);
});
