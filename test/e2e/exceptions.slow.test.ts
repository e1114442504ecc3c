/** Planted mistakes in real nodes and in the offline tools. The keys a, b and c are in different shards. */
import { sherd } from "@sherd/testkit";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { connect, exportOf, NODE, POISON, plant } from "../harness/rescue.ts";

test("a node goes on after exceptions outside the log, and its data is rescued after one inside", async () => {
  const faulty = plant(
    POISON,
    { command: "strlen", key: "a", effect: "throw" },
    { command: "getrange", key: "a", effect: "throw-in-check" },
  );
  const cluster = await TestCluster.start({ nodes: 1, shards: 3, cli: () => faulty.cli });
  const redis = connect(cluster);
  await redis.mset("a", 1, "b", 1, "{a}poison", 1);
  for (const send of [
    () => redis.strlen("a"),
    () => redis.strlen("a"),
    () => redis.getrange("a", 0, 1),
    () => redis.eval_ro("return redis.pcall('strlen', KEYS[1])", 1, "a"),
    () => redis.multi().incr("b").incrby("{a}poison", 5).exec(),
  ])
    await expect(send()).rejects.toThrow(/^ERR SHERD_INTERNAL_ERROR: .*no effect.*node-1/);
  expect(await redis.eval("return redis.call('mget', unpack(KEYS))", 2, "b", "{a}poison")).toEqual(["1", "1"]);
  const metrics = await fetch(`http://127.0.0.1:${cluster.firstNode.httpPort}/metrics`);
  expect(await metrics.text()).toMatch(/^sherd_internal_errors_total 5$/m);
  await expect.poll(() => cluster.log(NODE)).toContain("on the coordinator");
  const logged = cluster
    .log(NODE)
    .split("\n")
    .filter((line) => line.includes("'strlen'"));
  expect(logged).toEqual([expect.stringMatching(/"shard":3.*"code":"SHERD_INTERNAL_ERROR".*planted mistake\\n +at /)]);

  await redis.pipeline().set("{a}before", 1).incrby("{a}poison", 5).set("{a}after", 1).exec();
  await cluster.process(NODE).exited;
  const cause = /shard 3: INCRBY of key "\{a\}poison" at LSN \d+.* throws TypeError: planted mistake/;
  const refused = { code: 1, output: expect.stringMatching(cause) as unknown };
  expect(await exportOf(faulty, cluster)).toMatchObject({
    ...refused,
    values: ["a=1", "b=1", "{a}before=1", "{a}poison=1"],
    named: ["{a}after", "{a}poison"],
  });
  expect(await faulty.sherd("check", "--data", cluster.dataOf(NODE))).toMatchObject(refused);
});

test("cross-shard transactions stay whole if a command throws only when it is replayed", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 3 });
  const redis = connect(cluster);
  const setBoth = async (one: string, other: string, value: number): Promise<void> => {
    await redis.multi().set(one, value).set(other, value).exec();
    await redis.mget(one, other);
  };
  await setBoth("a", "b", 1);
  await redis.incrby("{a}poison", 5);
  await setBoth("{b}2", "c", 2);
  await setBoth("a", "b", 3);
  await setBoth("{b}2", "c", 4);
  await cluster.kill(NODE);
  const values = ["a=1", "b=1", "c=2", "{b}2=2"];
  const rescued = await exportOf(plant(POISON), cluster);
  expect(rescued).toMatchObject({ code: 1, values, named: ["a", "b", "c", "{a}poison", "{b}2"] });

  const find = "context.notifier.committed(changes);";
  const replace = `if (this.#state.keyspace.group === 3 && participant.appliedVersion > 0) throw new TypeError("planted mistake");`;
  expect(await exportOf(plant({ find, replace }), cluster)).toMatchObject({
    code: 1,
    values: [...values, "{a}poison=5"].sort(),
  });

  await cluster.start(NODE);
  expect(await sherd("import", "--port", `${cluster.firstNode.respPort}`, "--replace", rescued.file)).toMatchObject({
    code: 1,
  });
  expect(await connect(cluster).mget("a", "b", "c")).toEqual(["1", "1", "2"]);
});
