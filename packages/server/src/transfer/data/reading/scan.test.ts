import { keySlot, SLOT_COUNT } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import {
  array,
  bulk,
  type FakeHandler,
  FakeServer,
  OK,
  slotsReply,
} from "../../../../../client/src/testing/fake-server.ts";
import { readFunctions } from "../extras/functions.ts";
import { databasesToRead } from "../store/databases.ts";
import { Store } from "../store/store.ts";
import { scanAllKeys } from "./scan.ts";

/** Scans a sherd whose only key is `a`. `answer` gets the options of each SCAN, and a reply with that key. */
async function scanned(answer: (options: string, reply: string) => string): Promise<string[]> {
  const server: FakeServer = await FakeServer.start(([name, cursor, ...options]) => {
    if (name === "HELLO") return array(bulk("sherd_version"), bulk("0"));
    if (name === "CLUSTER") return slotsReply([0, SLOT_COUNT - 1, server.port]);
    if (name !== "SCAN") return ":0\r\n";
    const keys = Number(cursor) <= keySlot(Buffer.from("a")) ? [bulk("a")] : [];
    return answer(options.join(" "), array(bulk("0"), array(...keys)));
  });
  onTestFinished(() => server.stop());
  const store = await Store.open({ host: "127.0.0.1", port: server.port }, { timeoutMs: 1_000, notify: () => {} });
  onTestFinished(() => store.destroy());
  const found: string[] = [];
  await scanAllKeys(store, async (keys) => void found.push(...keys.map((key) => Buffer.from(key).toString())));
  return found;
}

test("a key is found although its slot has moved to a shard that another node leads", async () => {
  const nothing = array(bulk("0"), array());
  expect(await scanned((options, reply) => (options.endsWith("SHARDS ALL") ? reply : nothing))).toEqual(["a"]);
});

/** Opens a cluster of one server, which replies to HELLO with these fields. */
async function openCluster(hello: readonly string[], handler: FakeHandler, notices: string[] = []): Promise<Store> {
  const server: FakeServer = await FakeServer.start((args, connection) => {
    if (args[0] === "HELLO") return array(...hello.map(bulk));
    return args[1] === "SLOTS" ? slotsReply([0, SLOT_COUNT - 1, server.port]) : handler(args, connection);
  });
  onTestFinished(() => server.stop());
  const options = { timeoutMs: 5_000, notify: (line: string) => void notices.push(line) };
  const store = await Store.open({ host: "127.0.0.1", port: server.port }, options);
  onTestFinished(() => store.destroy());
  return store;
}

test("a database is read although none of the shards known at the start counts it", async () => {
  const selected = new Map<number, string | undefined>();
  const store = await openCluster(["sherd_version", "0"], ([name, argument], { id }) => {
    if (name === "INFO") return bulk("db0:keys=1");
    if (name === "SELECT") selected.set(id, argument);
    if (name !== "SCAN") return OK;
    if (selected.get(id) === "7") return "-ERR syntax error\r\n";
    if (argument === "0") return array(bulk("9000"), array());
    return array(bulk("0"), selected.get(id) === "3" ? array(bulk("a")) : array());
  });
  expect(store.isRouting).toBe(true);
  expect(await databasesToRead(store)).toEqual([0, 3, 7]);
});

test("a database is read if SELECT fails because of an outage, and skipped if SELECT is denied", async () => {
  let isLoading = true;
  const store = await openCluster(["sherd_version", "0"], ([name, argument]) => {
    if (name === "INFO") return bulk("db0:keys=1");
    if (name === "SCAN") return array(bulk("0"), array(bulk("a")));
    if (name !== "SELECT") return OK;
    if (argument !== "3") return "-NOPERM no\r\n";
    if (!isLoading) return OK;
    isLoading = false;
    return "-LOADING the users are not loaded yet\r\n";
  });
  expect(await databasesToRead(store)).toEqual([0, 3]);
});

test("a Redis Cluster that refuses CLUSTER NODES is scanned with a warning", async () => {
  const notices: string[] = [];
  const answer: FakeHandler = ([name]) => (name === "SCAN" ? array(bulk("0"), array()) : "-NOPERM no\r\n");
  await scanAllKeys(await openCluster(["mode", "cluster"], answer, notices), async () => {});
  expect(notices).toEqual([expect.stringContaining("+cluster|nodes")]);
});

test("a database is read if SELECT fails for an unknown reason", async () => {
  const store = await openCluster(["sherd_version", "0"], ([name, argument]) => {
    if (name === "INFO") return bulk("db0:keys=1");
    if (name !== "SELECT") return OK;
    return argument === "3" ? "-ERR failure\r\n" : "-ERR SELECT is not allowed in cluster mode\r\n";
  });
  expect(await databasesToRead(store)).toEqual([0, 3]);
});

test("a server at its limit of clients does not count as one without functions", async () => {
  let refusals = 2;
  const store = await openCluster(["mode", "cluster"], ([name]) => {
    if (name !== "FUNCTION") return OK;
    return refusals-- > 0 ? "-ERR max number of clients reached\r\n" : array(array(bulk("library_code"), bulk("code")));
  });
  expect((await readFunctions(store)).texts).toHaveLength(1);
});

test("opening a store waits for a server that is at maxclients", async () => {
  const server = await FakeServer.start((_, { id }) => (id < 3 ? "-ERR max number of clients reached\r\n" : OK));
  onTestFinished(() => server.stop());
  const store = await Store.open({ host: "127.0.0.1", port: server.port }, { timeoutMs: 5_000, notify: () => {} });
  store.destroy();
  expect(server.accepted).toBeGreaterThan(2);
});
