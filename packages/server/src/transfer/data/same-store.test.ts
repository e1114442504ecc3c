import { expect, onTestFinished, test } from "vitest";
import { array, bulk, FakeServer, integer } from "../../../../client/src/testing/fake-server.ts";
import { isSameStore } from "./same-store.ts";
import { Store } from "./store.ts";

async function open(replies: (port: number) => Record<string, string>, password = "pw"): Promise<Store> {
  const server: FakeServer = await FakeServer.start(([name = ""]) =>
    name === "AUTH" ? "+OK\r\n" : (replies(server.port)[name] ?? "-ERR unknown command\r\n"),
  );
  onTestFinished(() => server.stop());
  const address = { host: "127.0.0.1", port: server.port, credentials: { username: "default", password } };
  const store = await Store.open(address, { timeoutMs: 5_000, notify() {} });
  onTestFinished(() => store.destroy());
  return store;
}

test("a cluster of an old release is recognized after its leader has changed", async () => {
  const ledBy = (...ids: string[]) =>
    open((port) => ({
      HELLO: array(bulk("sherd_version"), bulk("0.1.0")),
      CLUSTER: array(array(integer(0), integer(16_383), ...ids.map((id) => array(bulk(""), integer(port), bulk(id))))),
    }));
  const before = await ledBy("a", "b");
  expect(await isSameStore(before, await ledBy("b", "c"))).toBe(true);
  expect(await isSameStore(before, await ledBy("x", "y"))).toBe(false);
});

test("two logins of a server that is not Redis may have different keys", async () => {
  const as = (password: string) => open(() => ({ INFO: bulk(`run_id:${"a".repeat(40)}\r\n`) }), password);
  expect(await isSameStore(await as("one"), await as("one"))).toBe(true);
  expect(await isSameStore(await as("one"), await as("two"))).toBe(false);
});
