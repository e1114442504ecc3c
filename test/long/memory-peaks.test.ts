/** Loads that make garbage quickly stay within the smallest budget. */
import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { CAP_MIB, startCappedCluster } from "../harness/capped-cluster.ts";
import { startOfReply, upTo } from "../harness/long-commands.ts";

const MIB = 1024 * 1024;
const ENTRIES = 150_000;
const ADD_ENTRIES = "for i = 1, 5000 do redis.call('xadd', KEYS[1], '*', 'job', ARGV[1]) end";

test("a bulk load, the largest XREADGROUP and 40 concurrent SETs of 6 MiB all succeed within the budget", async () => {
  const { ports, callAll, expectWithinBudget } = await startCappedCluster(1);
  const value = randomBytes(6 * MIB);

  await callAll([["xgroup", "create", "jobs", "workers", "0", "mkstream"]]);
  for (const _ of upTo(ENTRIES / 5_000)) await callAll([["eval", ADD_ENTRIES, "1", "jobs", "x".repeat(100)]]);
  // This fills the row cache, so that the later steps find no free memory.
  for (const batch of upTo(50))
    await callAll(upTo(128).map((at) => ["set", `${batch}:${at}`, value.subarray(0, 30_000)]));
  await expectWithinBudget("a bulk load");

  const read = await startOfReply(ports.directly, "xreadgroup group workers one streams jobs >".split(" "));
  expect(read).toContain(`*${ENTRIES}\r\n`);
  await expectWithinBudget("XREADGROUP");

  const replies = await Promise.all(upTo(40).map((at) => startOfReply(ports.directly, ["set", `large:${at}`, value])));
  expect(replies.filter((reply) => !reply.startsWith("+OK"))).toEqual([]);
  await expectWithinBudget("40 SETs");
}, 240_000);

test("a write that the budget cannot hold is refused without effect", async () => {
  const { ports, callAll, expectWithinBudget } = await startCappedCluster(1);
  const job = randomBytes(2 * MIB);
  for (const _ of upTo(125)) await callAll([["rpush", "jobs", job]]);
  await callAll([["setbit", "sparse", "4000000000", "1"]]);
  await callAll([["set", "page", job]]);
  for (const at of upTo(25)) await callAll([["zadd", "ranks", "1", job.subarray(at)]]);
  for (const [route, port] of Object.entries(ports)) {
    expect(await startOfReply(port, ["lpop", "jobs", "125"])).toMatch(/^-ERR SHERD_VALUES_TOO_LARGE.*memoryMib/);
    expect(await startOfReply(port, ["lpop", "jobs", "10"])).toMatch(/^\*10\r/);
    for (const text of [
      "bitop not to sparse",
      `bitop and to sparse${" page".repeat(300)}`,
      "zrangestore to ranks 0 -1",
      "zunionstore to 1 ranks",
    ])
      expect(await startOfReply(port, text.split(" ")), text).toMatch(/^-ERR SHERD_VALUES_TOO_LARGE/);
    await expectWithinBudget(`the refusals ${route}`, CAP_MIB);
  }
  expect(await callAll([["llen", "jobs"]])).toEqual([105]);
}, 240_000);
