import { afterEach, expect, test } from "vitest";
import { ClusterConnections, type ClusterOptions } from "./cluster.ts";
import type { CommandResult } from "./connection.ts";
import { keySlot, RespError } from "./protocol/index.ts";
import { array, bulk, type FakeHandler, FakeServer, integer, OK, slotsReply } from "./testing/fake-server.ts";

const KEY = Buffer.from("k");
const SLOT = keySlot(KEY);
const SET = ["SET", "k", "v"];

const servers: FakeServer[] = [];
const clients: ClusterConnections[] = [];

afterEach(async () => {
  for (const client of clients.splice(0)) client.destroy();
  await Promise.all(servers.splice(0).map((server) => server.stop()));
});

async function serve(handler: FakeHandler, port = 0): Promise<FakeServer> {
  const server = await FakeServer.start(handler, port);
  servers.push(server);
  return server;
}

function cluster(seeds: readonly FakeServer[], options: Partial<ClusterOptions> = {}): ClusterConnections {
  const client = new ClusterConnections({
    seeds: seeds.map(({ port }) => ({ host: "127.0.0.1", port })),
    retryDelayMsMin: 5,
    retryDelayMsMax: 20,
    ...options,
  });
  clients.push(client);
  return client;
}

const send = (client: ClusterConnections, args: readonly string[] = SET): Promise<CommandResult> =>
  new Promise((resolve) => client.send(KEY, args, resolve));

const writes = (server: FakeServer): string[] => server.commands.filter((command) => command.startsWith("SET"));

/** A node whose slot map shows that it belongs to the cluster. */
const member =
  (handler: FakeHandler): FakeHandler =>
  (args, connection) =>
    args[0] === "CLUSTER" ? slotsReply([0, 16_383, (servers[0] as FakeServer).port]) : handler(args, connection);

/** A node that owns no slots and redirects to the owner. */
const movedTo =
  (owner: () => number): FakeHandler =>
  (args) =>
    args[0] === "CLUSTER" ? slotsReply([0, 16_383, owner()]) : `-MOVED ${SLOT} 127.0.0.1:${owner()}\r\n`;

test("a forwarding node gets all commands and is never asked for the slot map", async () => {
  const server = await serve(() => OK);
  const client = cluster([server]);
  expect(await Promise.all([send(client), send(client)])).toEqual(["OK", "OK"]);
  expect(client.routing).toBe(false);
  expect(server.commands).toEqual(["SET k v", "SET k v"]);
});

test("after the first MOVED, commands go directly to the owner", async () => {
  const owner = await serve((args) => (args[0] === "CLUSTER" ? slotsReply([0, 16_383, owner.port]) : OK));
  const other = await serve(movedTo(() => owner.port));
  const client = cluster([other]);
  expect(await send(client)).toBe("OK");
  await expect.poll(() => client.routing).toBe(true);
  expect(await send(client)).toBe("OK");
  expect(writes(other)).toHaveLength(1);
  expect(writes(owner)).toHaveLength(2);
  expect(client.redirected).toBe(1);
});

test("a burst of MOVED replies fetches the slot map once", async () => {
  const owner = await serve(member(() => OK));
  const other = await serve(movedTo(() => owner.port));
  const client = cluster([other]);
  await Promise.all(Array.from({ length: 1_000 }, () => send(client)));
  await expect.poll(() => client.routing).toBe(true);
  const asked = [...owner.commands, ...other.commands].filter((command) => command === "CLUSTER SLOTS");
  // The identity check asks the owner, and also the seed if the map has not arrived yet.
  expect([2, 3]).toContain(asked.length);
});

test("a refresh before the first command avoids all redirections", async () => {
  const owner = await serve(member(() => OK));
  const other = await serve(movedTo(() => owner.port));
  const client = cluster([other]);
  await client.refresh();
  expect(await send(client)).toBe("OK");
  expect(client.redirected).toBe(0);
  expect(client.ranges).toMatchObject([{ from: 0, to: 16_383, leader: { port: owner.port } }]);
});

test("ASK redirects only one command, which is preceded by ASKING", async () => {
  const target = await serve(member(() => OK));
  let asks = 1;
  const source = await serve(
    member(() => {
      asks -= 1;
      return asks >= 0 ? `-ASK ${SLOT} 127.0.0.1:${target.port}\r\n` : OK;
    }),
  );
  const client = cluster([source]);
  expect([await send(client), await send(client)]).toEqual(["OK", "OK"]);
  expect(target.commands).toEqual(["CLUSTER SLOTS", "ASKING", "SET k v"]);
  expect(writes(source)).toEqual(["SET k v", "SET k v"]);
});

test("TRYAGAIN, CLUSTERDOWN and LOADING are retried until the command succeeds", async () => {
  const refusals = ["-TRYAGAIN later\r\n", "-CLUSTERDOWN The cluster is down\r\n", "-LOADING wait\r\n"];
  const server = await serve(() => refusals.shift() ?? OK);
  expect(await send(cluster([server]))).toBe("OK");
  expect(server.commands).toHaveLength(4);
});

test("when retries time out, the caller gets the node's error reply", async () => {
  const server = await serve(() => "-CLUSTERDOWN Hash slot not served\r\n");
  const result = await send(cluster([server], { retryMsMax: 400 }));
  expect(result).toEqual(new RespError("CLUSTERDOWN Hash slot not served"));
  expect(server.commands.length).toBeGreaterThan(1);
});

test("other error replies are returned without a retry", async () => {
  const server = await serve(() => "-INDETERMINATE outcome unknown\r\n");
  expect(await send(cluster([server]))).toMatchObject({ kind: "INDETERMINATE" });
  expect(server.commands).toHaveLength(1);
});

test("a redirection loop backs off between rounds and ends at the retry deadline", async () => {
  const ports: number[] = [];
  const ping = await serve(movedTo(() => ports[1] as number));
  const pong = await serve(movedTo(() => ports[0] as number));
  ports.push(ping.port, pong.port);
  const result = await send(cluster([ping], { redirectsMax: 3, retryMsMax: 80, retryDelayMsMin: 20 }));
  expect(result).toMatchObject({ code: "SHERD_CLIENT_REDIRECTS", outcome: "not-done" });
  // A round has 4 commands, and at most five rounds of 20 ms fit into 80 ms.
  expect(writes(ping).length + writes(pong).length).toBeLessThanOrEqual(20);
});

test("a redirection for another slot is refused", async () => {
  const server = await serve(() => `-MOVED ${(SLOT + 1) % 16_384} 127.0.0.1:1\r\n`);
  expect(await send(cluster([server]))).toMatchObject({ code: "SHERD_CLIENT_PROTOCOL" });
});

test("a command whose connection is lost before the reply is never retried", async () => {
  const server = await serve((_, connection) => {
    connection.close();
    return undefined;
  });
  const result = await send(cluster([server]));
  expect(result).toMatchObject({ code: "SHERD_CLIENT_LOST", outcome: "unknown" });
  expect(server.commands).toEqual(["SET k v"]);
});

test("when the owner dies, unsent commands go to the new owner", async () => {
  let ownerPort = 0;
  const answerAll: FakeHandler = (args) => (args[0] === "CLUSTER" ? slotsReply([0, 16_383, ownerPort]) : OK);
  const dying = await FakeServer.start(answerAll);
  const heir = await serve(answerAll);
  ownerPort = dying.port;
  const client = cluster([heir]);
  await client.refresh();
  expect(await send(client)).toBe("OK");
  await dying.stop();
  setTimeout(() => {
    ownerPort = heir.port;
  }, 100);
  // The first outcome may be "unknown": the command can be sent before the client sees the connection close.
  const first = await send(client);
  expect(first === "OK" || (first as { outcome?: string }).outcome === "unknown").toBe(true);
  expect(await send(client)).toBe("OK");
  expect(writes(heir).length).toBeGreaterThanOrEqual(1);
});

test("a seed that is down is skipped", async () => {
  const gone = await FakeServer.start(() => OK);
  await gone.stop();
  const server = await serve(() => OK);
  expect(await send(cluster([gone, server]))).toBe("OK");
});

test("when no node returns a slot map, the error lists each node and its reason", async () => {
  const gone = await FakeServer.start(() => OK);
  const plain = await serve(() => "-ERR This instance has cluster support disabled\r\n");
  await gone.stop();
  const refresh = cluster([gone, plain]).refresh();
  await expect(refresh).rejects.toMatchObject({ code: "SHERD_CLIENT_NO_SLOTS" });
  await expect(refresh).rejects.toThrow(/ECONNREFUSED.*cluster support disabled/);
});

test("an unresponsive node is skipped when the slot map is fetched", async () => {
  const owner = await serve(() => slotsReply([0, 16_383, owner.port]));
  const hanging = await serve(() => undefined);
  const client = cluster([hanging, owner]);
  await client.refresh();
  expect(client.ranges).toHaveLength(1);
});

test("a command beyond the pending limit fails immediately", async () => {
  const server = await serve(() => undefined);
  const client = cluster([server], { commandsMax: 2 });
  const held = [send(client), send(client)];
  expect(await send(client)).toMatchObject({ code: "SHERD_CLIENT_BUSY", outcome: "not-done" });
  client.destroy();
  for (const result of held) expect(await result).toMatchObject({ code: "SHERD_CLIENT_CLOSED" });
});

test("close waits for pending commands, including retries, and rejects new ones", async () => {
  const refusals = ["-TRYAGAIN later\r\n"];
  const server = await serve(() => refusals.shift() ?? OK);
  const client = cluster([server]);
  const result = send(client);
  await expect.poll(() => server.commands.length).toBeGreaterThan(0);
  const closed = client.close();
  expect(await send(client)).toMatchObject({ code: "SHERD_CLIENT_CLOSED", outcome: "not-done" });
  expect(await result).toEqual("OK");
  await closed;
});

test("destroy fails commands that are waiting for a retry", async () => {
  const server = await serve(() => "-CLUSTERDOWN down\r\n");
  const client = cluster([server], { retryDelayMsMin: 5_000, retryDelayMsMax: 5_000 });
  const result = send(client);
  await expect.poll(() => server.commands.length).toBe(1);
  await new Promise((resolve) => setImmediate(resolve));
  client.destroy();
  expect(await result).toMatchObject({ code: "SHERD_CLIENT_CLOSED" });
});

test("connections to nodes that left the map are closed", async () => {
  let ranges = "";
  const stays = await serve((args) => (args[0] === "CLUSTER" ? ranges : OK));
  const leaves = await serve(member(() => OK));
  ranges = slotsReply([0, 16_383, leaves.port]);
  const client = cluster([stays]);
  await client.refresh();
  expect(await send(client)).toBe("OK");
  expect(leaves.accepted).toBe(1);
  ranges = array(array(integer(0), integer(16_383), array(bulk("127.0.0.1"), integer(stays.port))));
  await expect.poll(() => client.refresh().then(() => leaves.open)).toBe(0);
  expect(await send(client)).toBe("OK");
  expect([writes(leaves).length, writes(stays).length]).toEqual([1, 1]);
});

test("a command group is sent back to back, and is redirected and retried as a whole", async () => {
  const transaction = [["MULTI"], ["GET", "k"], ["EXEC"]];
  const refusals = ["-TRYAGAIN later\r\n"];
  const owner = await serve(
    member(([name]) => {
      if (name === "EXEC") return refusals.shift() ?? array(bulk("v"));
      return name === "MULTI" ? OK : "+QUEUED\r\n";
    }),
  );
  const redirects = movedTo(() => owner.port);
  const other = await serve((args, connection) => {
    if (args[0] === "MULTI") return OK;
    return args[0] === "EXEC" ? "-EXECABORT no\r\n" : redirects(args, connection);
  });
  const client = cluster([other]);
  const [replies] = await Promise.all([client.callTogether(KEY, transaction), client.call(KEY, SET)]);
  expect(replies).toEqual(["OK", "QUEUED", [new Uint8Array(Buffer.from("v"))]]);
  expect(other.commands.slice(0, 4)).toEqual(["MULTI", "GET k", "EXEC", "SET k v"]);
  const whole = ["MULTI", "GET k", "EXEC"];
  expect(owner.commands.filter((command) => !command.startsWith("SET"))).toEqual(["CLUSTER SLOTS", ...whole, ...whole]);
});

test("a command group returns a persistent error as its only reply, and rejects on a lost connection", async () => {
  const down = await serve(() => "-CLUSTERDOWN Hash slot not served\r\n");
  const commands = [
    ["GET", "k"],
    ["STRLEN", "k"],
  ];
  const refused = await cluster([down], { retryMsMax: 100 }).callTogether(KEY, commands);
  expect(refused).toEqual([new RespError("CLUSTERDOWN Hash slot not served")]);
  const dying = await serve((args, connection) => {
    if (args[0] === "GET") return bulk("v");
    connection.close();
    return undefined;
  });
  await expect(cluster([dying]).callTogether(KEY, commands)).rejects.toMatchObject({ outcome: "unknown" });
});
