/** Tests `client.json` and `client.bloom` on a real node. The first reply to each of their commands is lost. */
import { type Client, ClientError, connect, type JsonPath, RespConnection } from "@sherd/client";
import { beforeAll, expect, test, vi } from "vitest";
import { TestCluster } from "../harness/cluster.ts";

let client: Client;
let lostReplies = 0;
beforeAll(async () => {
  const cluster = await TestCluster.shared({ nodes: 1, shards: 2 });
  client = await connect({ addresses: [`127.0.0.1:${cluster.firstNode.clusterPort}`] });
  const { prototype } = RespConnection;
  const { sendEncoded } = prototype;
  let attempts = 0;
  const spy = vi.spyOn(prototype, "sendEncoded").mockImplementation(function (this: RespConnection, command, done) {
    if (!/JSON\.|BF\./.test(Buffer.from(command).toString())) return sendEncoded.call(this, command, done);
    attempts += 1;
    const lose = (): void => {
      lostReplies += 1;
      done(new ClientError("SHERD_CLIENT_LOST", "unknown", "The test has dropped the reply"));
    };
    sendEncoded.call(this, command, attempts % 2 === 1 ? lose : done);
  });
  return async () => {
    spy.mockRestore();
    await client.close();
    await cluster.dispose();
  };
});

test("each change of a document takes effect once, and returns the result of its first attempt", async () => {
  const { json } = client;
  const before = lostReplies;
  expect(await json.set("a", "$", { n: 1, on: true, s: "é", list: [1] }, { onlyIf: "absent" })).toBe(true);
  expect(await json.increment("a", "$.*")).toEqual([2, null, null, null]);
  expect(await json.toggle("a", "$.*")).toEqual([null, false, null, null]);
  expect(await json.stringAppend("a", "$.s", '"')).toEqual([3]);
  expect(await json.arrayAppend("a", "$.list", [2, 3, { four: 4 }])).toEqual([4]);
  expect(await json.arrayInsert("a", "$.list", 0, [0])).toEqual([5]);
  expect(await json.arrayPop("a", "$.list")).toEqual([{ four: 4 }]);
  expect(await json.arrayTrim("a", "$.list", 1, -1)).toEqual([3]);
  expect(await json.delete("a", "$.list[0]")).toBe(1);
  expect(await json.clear("a", "$.n")).toBe(1);
  await json.merge("a", "$", { on: null });
  expect(lostReplies - before).toBe(11);
  expect(await json.get("a")).toEqual({ n: 0, s: 'é"', list: [2, 3] });
});

test("64-bit integers are exact, and the text keeps its order and its fractions", async () => {
  const { json } = client;
  await json.setText("b", "$", '{"2":1.0,"1":9007199254740992}');
  expect(await json.increment("b", '$["1"]', 1n)).toEqual([2n ** 53n + 1n]);
  await json.set("b", "$.ids", [2n ** 64n - 1n]);
  expect(await json.getText("b")).toBe('{"2":1.0,"1":9007199254740993,"ids":[18446744073709551615]}');
  await json.arrayAppend("b", "$.ids", [2 ** 60, 1e20]);
  expect(await json.query("b", "$.ids[*]")).toEqual([2n ** 64n - 1n, 2 ** 60, 1e20]);
});

test("reads have one result for each match, and tell a missing key from a missing path", async () => {
  const { json } = client;
  const value = { s: "abc", list: [5, 6] };
  await json.set("c", "$", value);
  expect(await json.set("c", "$.other", 1, { onlyIf: "present" })).toBe(false);
  expect(await json.type("c", "$.*")).toEqual(["string", "array"]);
  expect(await json.stringLength("c", "$.*")).toEqual([3, null]);
  expect(await json.arrayLength("c", "$.*")).toEqual([null, 2]);
  expect(await json.arrayIndexOf("c", "$.*", 6)).toEqual([null, 1]);
  expect([await json.objectKeys("c", "$"), await json.objectLength("c", "$")]).toEqual([[["s", "list"]], [2]]);
  expect([await json.query("c", "$.other"), await json.query("none", "$")]).toEqual([[], null]);
  expect(await json.type("none", "$")).toEqual([]);
  expect(await json.getMany(["none", "c"])).toEqual([null, value]);
  for (const name of ["increment", "stringLength", "arrayLength", "objectKeys", "objectLength"] as const)
    await expect(json[name]("none", "$")).rejects.toMatchObject({ name: "Refused" });
  expect(() => json.arrayPop("c", ".list" as JsonPath)).toThrow(TypeError);
});

test("a retried addition to a filter reports a new item, and a full filter reports what it has added", async () => {
  const { bloom } = client;
  await bloom.reserve("seen", { capacity: 2, errorRate: 1e-7, expansion: 3 });
  expect([await bloom.add("seen", "a"), await bloom.add("seen", "a")]).toEqual([true, false]);
  expect(await bloom.addMany("seen", ["a", "b", Uint8Array.of(0xff)])).toEqual([false, true, true]);
  expect(await bloom.mayContainMany("seen", [Uint8Array.of(0xff), Uint8Array.of(0xfe)])).toEqual([true, false]);
  expect([await bloom.mayContain("seen", "b"), await bloom.count("seen")]).toEqual([true, 3]);
  expect(await bloom.info("seen")).toMatchObject({ capacity: 8, subFilters: 2, items: 3, expansion: 3 });
  expect(await bloom.addMany("seen", [])).toEqual([]);

  await bloom.reserve("full", { capacity: 1, errorRate: 1e-7, expansion: null });
  await expect(bloom.addMany("full", ["a", "b", "c"])).rejects.toMatchObject({
    message: expect.stringMatching(/2 of 3 items failed.*full/),
    results: [true, undefined, undefined],
  });
  expect((await bloom.info("full")).expansion).toBeNull();
});
