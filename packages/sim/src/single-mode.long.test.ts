import { createHash } from "node:crypto";
import { encodeCommand } from "@sherd/client/protocol";
import { emptyMap } from "sherd/core/replication/cluster";
import { Reporter } from "sherd/core/service/console";
import { expect, test, vi } from "vitest";
import { shown } from "../../server/src/core/execution/commands/testing/rows.ts";
import { Scenario } from "./testing/scenario.ts";
import { ClientConnection } from "./workload/connection.ts";

const sha256 = (data: string | Uint8Array): Buffer => createHash("sha256").update(data).digest();

/** Starts three nodes, each with a subscriber of the channel `c`. */
function start(respPortMode: "single" | "standalone" = "single") {
  const scenario = new Scenario(75n, {
    serverInfoOf: (name) => ({
      respPortMode,
      secrets: {
        sha256Hex: (bytes) => sha256(bytes).toString("hex"),
        randomBytes: (count) => sha256(name).subarray(0, count),
      },
    }),
  });
  const { world, cluster } = scenario;
  const open = (node: number, isClusterPort = false) => {
    const replies: string[] = [];
    const connection = ClientConnection.open(
      world,
      world.random.stream("clients"),
      cluster.hosts[node]!,
      isClusterPort,
      {
        onReply: (reply) => void replies.push(shown(reply.type === "push" ? { ...reply, type: "array" } : reply)),
        onBroken: () => undefined,
      },
    )!;
    const send = (...lines: string[]): void => {
      for (const line of lines) connection.send(encodeCommand(line.split(" ")));
    };
    const take = (count: number): string[] => {
      scenario.waitUntil("the replies", () => replies.length >= count, { msMax: 20_000 });
      return replies.splice(0, count);
    };
    const ask = (...lines: string[]): string[] => {
      send(...lines);
      return take(lines.length);
    };
    return { replies, send, take, ask };
  };
  const subscribers = [0, 1, 2].map((node) => open(node));
  for (const subscriber of subscribers) subscriber.ask("SUBSCRIBE c");
  return { scenario, world, hosts: cluster.hosts, open, subscribers, client: open(0) };
}

test("PUBSUB and PUBLISH count the subscribers of all nodes", () => {
  const { open, client } = start();
  open(1).ask("SUBSCRIBE d", "PSUBSCRIBE d*", "SSUBSCRIBE s");
  open(2).ask("PSUBSCRIBE d*", "PSUBSCRIBE e*");
  const expected = {
    "PUBSUB NUMSUB c d x": '["c" 3 "d" 1 "x" 0]',
    "PUBSUB CHANNELS": '["c" "d"]',
    "PUBSUB CHANNELS d*": '["d"]',
    "PUBSUB NUMPAT": "2",
    "PUBSUB SHARDCHANNELS": '["s"]',
    "PUBSUB SHARDNUMSUB s": '["s" 1]',
    "PUBLISH d m": "3",
    "SPUBLISH s m": "1",
    "PUBLISH x m": "0",
  };
  expect(client.ask(...Object.keys(expected))).toEqual(Object.values(expected));
  expect(client.ask("MULTI", "PUBLISH c m", "PUBSUB NUMPAT", "EXEC")[3]).toMatch(/^\[1 .*send it separately/);
  const many = Array.from({ length: 20 }, () => open(0));
  for (const each of many) each.send("PUBSUB NUMPAT");
  for (const each of many) expect(each.take(1)).toEqual(["2"]);
});

test("the cluster port and the other modes count one node", () => {
  for (const client of [start().open(0, true), start("standalone").client])
    expect(client.ask("PUBSUB NUMSUB c", "PUBLISH c m")).toEqual(['["c" 1]', "1"]);
});

test("pipelined messages share round trips, stay in order, and never overtake a write", () => {
  const { scenario, world, hosts, client, subscribers } = start();
  const numbers = Array.from({ length: 2_000 }, (_, at) => at);
  const fromMs = world.nowMs;
  expect(client.ask(...numbers.map((at) => `PUBLISH c ${at}`))).toEqual(numbers.map(() => "3"));
  expect(world.nowMs - fromMs).toBeLessThan(100);
  for (const each of subscribers) expect(each.take(2_000)).toEqual(numbers.map((at) => `["message" "c" "${at}"]`));
  expect(client.ask("PUBLISH x m", "INCR n", "PUBLISH x m", "GET n", "PING")).toEqual(["0", "1", "0", '"1"', "PONG"]);
  client.ask("HELLO 3", "SUBSCRIBE own");
  client.send("PUBLISH own 1", "PUBLISH own 2");
  expect(client.take(4)).toEqual(["1", '["message" "own" "1"]', "1", '["message" "own" "2"]']);

  scenario.isolate(hosts[0]!);
  client.send("PUBLISH c before", "INCR n", "PUBLISH c after");
  scenario.runFor(200);
  expect(subscribers[0]!.replies).toEqual(['["message" "c" "before"]']);
});

test("CLIENT lists, unblocks, pauses and kills the clients of other nodes, and never mistakes an id", () => {
  const { scenario, open, client } = start();
  const worker = open(1);
  const [id] = worker.ask("CLIENT ID", "CLIENT SETNAME worker");
  expect(new Set(client.ask("CLIENT LIST")[0]!.match(/id=\d+/g)).size).toBe(5);
  expect(client.ask(`CLIENT LIST ID ${id}`)[0]!.match(/ name=\w*/g)).toEqual([" name=worker"]);
  expect(client.ask(`CLIENT TRACKING ON REDIRECT ${id}`)[0]).toContain("does not exist");
  expect(open(1).ask(`CLIENT TRACKING ON REDIRECT ${id}`, "CLIENT GETREDIR")).toEqual(["OK", id]);
  worker.send("BLPOP jobs 0");
  scenario.runFor(100);
  expect([client.ask(`CLIENT UNBLOCK ${id}`), worker.take(1)]).toEqual([["1"], ["(nil)"]]);
  client.ask("CLIENT PAUSE 60000 WRITE");
  worker.send("SET k v");
  scenario.runFor(500);
  expect(worker.replies).toEqual([]);
  expect([client.ask("CLIENT UNPAUSE"), worker.take(1)]).toEqual([["OK"], ["OK"]]);
  expect(client.ask(`CLIENT KILL ID ${id}`, "CLIENT KILL TYPE pubsub", "PUBLISH c m")).toEqual(["1", "3", "0"]);
  expect(client.ask("CLIENT KILL nobody:1", "CLIENT KILL client:1")).toEqual(["(error) ERR No such client", "OK"]);
});

test("a hanging node delays publishers once, a lost node is left out, and a minority refuses to count", () => {
  const { scenario, world, hosts, client } = start();
  hosts[2]!.process?.pause();
  const fromMs = world.nowMs;
  for (let round = 0; round < 5; round += 1) expect(client.ask("PUBLISH c m")).toEqual(["2"]);
  expect(world.nowMs - fromMs).toBeLessThan(1_500);
  hosts[2]!.process?.resume();
  scenario.runFor(100);
  expect(client.ask("PUBLISH c m")).toEqual(["3"]);
  scenario.isolate(hosts[2]!);
  expect(client.ask("PUBSUB NUMSUB c")).toEqual(['["c" 2]']);
  scenario.isolate(hosts[1]!);
  for (const reply of client.ask("CLIENT LIST", "PUBSUB NUMSUB c")) expect(reply).toMatch(/TRYAGAIN.*only 1 of 3/);
});

test("a connected node that does not answer causes an error", () => {
  const { hosts, client } = start();
  vi.spyOn(hosts[1]!.node!.components.peerClients, "onQuery").mockReturnValue();
  expect(client.ask("CLIENT LIST")[0]).toMatch(new RegExp(`TRYAGAIN.*node ${hosts[1]!.name} has not replied`));
  expect(client.ask("CLIENT KILL ID 1")[0]).toContain("INDETERMINATE");
});

test("a node that has no cluster map yet does not take its own clients for all", () => {
  const { peerClients, map } = start().hosts[0]!.node!.components;
  expect(peerClients.obstacle()).toBeUndefined();
  const empty = emptyMap(map.current.clusterId);
  vi.spyOn(map, "current", "get").mockReturnValue(empty);
  expect(peerClients.obstacle()).toContain("not a member");
});

test("the console shows the ids that CLIENT KILL takes", () => {
  const { hosts, client } = start();
  const [id] = client.ask("CLIENT ID");
  const reporter = new Reporter({ connections: hosts[0]!.connections } as ConstructorParameters<typeof Reporter>[0]);
  expect(JSON.stringify(reporter.answer({ topic: "clients", afterMs: 0 }))).toContain(`"id":${id},`);
});
