import { expect, test } from "vitest";
import { LANE_CLIENTS_MAX } from "../connection/state/lane-clients.ts";
import { world } from "../connection/testing/world.ts";
import { type ClientReport, Reporter, type ReportSources } from "./reports.ts";

function withLane() {
  const { node, connections, client, another, after } = world();
  const lane = another();
  lane.ask("SHERD.VIA", "abcdefgh", "LANE", `${node.map.shards[0]!.group}`);
  const sendFor = (tag: string, count = 1): void =>
    lane.pipeline(["SHERD.FOR", tag], ...Array.from({ length: count }, () => ["PING"]));
  const reporter = new Reporter({ node, connections } as unknown as ReportSources);
  return { connections, client, after, sendFor, report: (topic: string) => reporter.answer({ topic, afterMs: 0 }) };
}

test("a lane's commands are reported for the clients that sent them", () => {
  const { sendFor, report } = withLane();
  sendFor("10.0.0.9:41 shop", 3);
  sendFor("10.0.0.9:42 ");
  sendFor("10.0.0.9:41 shop", 2);
  expect(report("clients")).toMatchObject({
    count: 1,
    rows: [{ name: "" }],
    laneClients: [
      { address: "10.0.0.9:41", name: "shop", user: "default", commands: 5, lastCommand: "ping" },
      { address: "10.0.0.9:42", name: "", commands: 1 },
    ],
  });
});

test("clients that have left neither fill a node's memory nor displace an active one", () => {
  const { connections, after, sendFor, report } = withLane();
  for (let port = 1; port < LANE_CLIENTS_MAX; port += 1) sendFor(`10.0.0.9:${port} gone`, 2);
  after(20_000);
  for (const name of ["shop", "other"]) sendFor(`10.0.0.8:1 ${name}`);
  expect([...connections.laneClients.all]).toHaveLength(LANE_CLIENTS_MAX / 2 + 1);
  expect((report("clients") as ClientReport).laneClients?.[0]).toMatchObject({ name: "shop", commands: 1 });
});

test("a slow command has its client's name", () => {
  const { connections, report } = withLane();
  connections.slow.log.add([], 1, { address: "10.0.0.9:41", name: "shop" }, 1, 10);
  expect(report("slowCommands")).toMatchObject([{ address: "10.0.0.9:41", name: "shop" }]);
});
