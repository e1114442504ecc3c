import { expect, onTestFinished, test } from "vitest";
import { array, bulk, FakeServer, OK, slotsReply } from "../../../../../client/src/testing/fake-server.ts";
import { databasesOf } from "./databases.ts";
import { Store } from "./store.ts";

async function open(answer: (name: string) => string | undefined, notices: string[] = []): Promise<Store> {
  const server = await FakeServer.start(
    ([name = ""]) => answer(name) ?? (name === "PING" ? OK : "-ERR unknown command\r\n"),
  );
  onTestFinished(() => server.stop());
  const retryOptions = { timeoutMs: 900, notify: (line: string) => void notices.push(line) };
  const store = await Store.open({ host: "127.0.0.1", port: server.port }, retryOptions);
  onTestFinished(() => store.destroy());
  return store;
}

test("a cluster that serves only some of its slots is refused, because the other keys would be missed", async () => {
  const opening = open((name) => (name === "CLUSTER" ? slotsReply([0, 99, 1], [200, 16_383, 1]) : undefined));
  await expect(opening).rejects.toThrow("the cluster serves 16284 of its 16384 slots.");
});

test.each([
  ["sherd_version", "0.2.0"],
  ["mode", "cluster"],
])("a cluster (%s) that refuses CLUSTER SLOTS is not taken for empty or for a single server", async (...greeting) => {
  const replies: Record<string, string> = { HELLO: array(...greeting.map(bulk)), CLUSTER: "-NOPERM no\r\n" };
  await expect(open((name) => replies[name])).rejects.toThrow("does not list its slots (CLUSTER SLOTS): NOPERM no.");
});

test("a store that does not tell which databases it has is refused, because their keys would be missed", async () => {
  const store = await open((name) => (["INFO", "SCAN"].includes(name) ? "-NOPERM no\r\n" : undefined));
  await expect(databasesOf(store)).rejects.toThrow(/does not tell which databases have keys.*NOPERM/);
});

test("an unavailable store is announced once, and fails all requests after the timeout", async () => {
  const notices: string[] = [];
  const store = await open((name) => (name === "GET" ? "-CLUSTERDOWN no leader\r\n" : undefined), notices);
  const key = Buffer.from("k");
  const failure = /was unavailable for 0\.9 s: CLUSTERDOWN no leader\..*quorum.*--timeout/;
  await Promise.all([1, 2].map(() => expect(store.call(key, ["GET", key])).rejects.toThrow(failure)));
  expect(notices).toEqual([`waiting up to 1 s for ${store.name}: CLUSTERDOWN no leader.\n`]);
  await expect(store.call(key, ["PING"])).rejects.toThrow(failure);
});

test("another database opens although the first node has failed and the others give no slot map at first", async () => {
  let refusals = 0;
  const answer = ([name = ""]: readonly string[]): string => {
    if (name === "HELLO") return array(...["sherd_version", "0.3.0"].map(bulk));
    if (name !== "CLUSTER") return OK;
    refusals -= 1;
    return refusals >= 0 ? "-LOADING not yet\r\n" : slotsReply([0, 16_383, leader.port]);
  };
  const [first, leader]: [FakeServer, FakeServer] = [await FakeServer.start(answer), await FakeServer.start(answer)];
  onTestFinished(() => leader.stop());
  const store = await Store.open(
    { host: "127.0.0.1", port: first.port },
    { timeoutMs: 9_000, notify: () => undefined },
  );
  onTestFinished(() => store.destroy());
  await first.stop();
  refusals = 2;
  const key = Buffer.from("k");
  expect(await (await store.openDatabase(3)).call(key, ["SET", key, "v"])).toBe("OK");
  expect(leader.commands).toEqual(expect.arrayContaining(["SELECT 3", "SET k v"]));
});

test("a database that the server refuses is reported without retries", async () => {
  const store = await open((name) => (name === "SELECT" ? "-ERR DB index is out of range\r\n" : undefined));
  await expect(store.openDatabase(16)).rejects.toThrow("database 16 cannot be selected");
});

// The cases run concurrently, because each waits for the TLS probe that follows a failed connection.
test.concurrent.for<[string, string, RegExp]>([
  ["SELECT", "ERR DB index is out of range", /^SHERD_CONFIG_INVALID: .* database 16 cannot be selected: ERR DB index/],
  ["SELECT", "ERR SELECT is not allowed in cluster mode", /^SHERD_CONFIG_INVALID: .* cannot be selected/],
  ["SELECT", "NOPERM this user may not run SELECT", /^SHERD_NOT_ADMITTED/],
  ["AUTH", "WRONGPASS invalid username-password pair", /^SHERD_NOT_ADMITTED: .*--to-password/],
  ["AUTH", "LOADING the node has not loaded the ACL users", /^SHERD_UNREACHABLE/],
  ["AUTH", "ERR wrong number of arguments for 'auth' command", /^SHERD_NOT_ADMITTED/],
])("a handshake whose %s fails with %s is diagnosed", async ([refused, error, diagnosis], context) => {
  const server = await FakeServer.start(([name]) => (name === refused ? `-${error}\r\n` : OK));
  context.onTestFinished(() => server.stop());
  const credentials = { username: "default", password: "pw" };
  const address = { host: "127.0.0.1", port: server.port, database: 16, credentials };
  await expect(Store.open(address, { timeoutMs: 900, notify: () => undefined })).rejects.toThrow(diagnosis);
});
