import { keySlot, SLOT_COUNT } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { array, bulk, FakeServer, slotsReply } from "../../../../client/src/testing/fake-server.ts";
import { scanAllKeys } from "./scan.ts";
import { Store } from "./store.ts";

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

test("an older release is scanned without the option that it does not know", async () => {
  expect(await scanned((options, reply) => (options.includes("SHARDS") ? "-ERR syntax error\r\n" : reply))).toEqual([
    "a",
  ]);
});
