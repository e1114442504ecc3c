import { expect, onTestFinished, test } from "vitest";
import { array, bulk, FakeServer, integer } from "../../../../../client/src/testing/fake-server.ts";
import { compareIdentities } from "./same-store.ts";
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

test("a cluster that hides its map is recognized after its leader has changed", async () => {
  const ledBy = (...ids: string[]) =>
    open((port) => ({
      HELLO: array(bulk("sherd_version"), bulk("0")),
      CLUSTER: array(array(integer(0), integer(16_383), ...ids.map((id) => array(bulk(""), integer(port), bulk(id))))),
    }));
  const before = await ledBy("a", "b");
  expect(await compareIdentities(before, await ledBy("b", "c"))).toBe("same");
  expect(await compareIdentities(before, await ledBy("x", "y"))).toBe("different");
});

test("two logins of a server that is not Redis may have different keys", async () => {
  const as = (password: string) => open(() => ({ INFO: bulk(`run_id:${"a".repeat(40)}\r\n`) }), password);
  expect(await compareIdentities(await as("one"), await as("one"))).toBe("same");
  expect(await compareIdentities(await as("one"), await as("two"))).toBe("different");
});

test("two servers do not count as different because one of them refuses INFO", async () => {
  const redis = await open(() => ({ INFO: bulk(`redis_build_id:1\r\nrun_id:${"a".repeat(40)}\r\n`) }));
  const silent = await open(() => ({ INFO: "-NOPERM no\r\n" }), "other");
  expect(await compareIdentities(redis, silent)).toBe("unknown");
  expect(await compareIdentities(silent, redis)).toBe("unknown");
});
