/**
 * The console reshards, and shows 100 shards, killed nodes, a stopped shard and a replica that differs (needs Debian's
 * `chromium`).
 */

import { createHash } from "node:crypto";
import { describe, expect, test } from "vitest";
import { allGroupsOf } from "../../packages/server/src/status/status-summary.ts";
import { checkLayout, expectText } from "../harness/browser.ts";
import { TestCluster } from "../harness/cluster.ts";
import { card, confirm, enter, go, open, press, shareCluster, useBrowser } from "../harness/console.ts";
import { FailingCluster } from "../harness/failing-cluster.ts";

/** A value that cannot be compressed. */
const noise = (seed: number): Buffer => createHash("shake256", { outputLength: 100_000 }).update(`${seed}`).digest();

useBrowser();

describe("on one cluster", () => {
  let cluster: TestCluster;
  const call = shareCluster((started) => {
    cluster = started;
  });

  test("resharding shows its plan, asks first, and is visible as it happens", async () => {
    // At the lowest rate, this data keeps the move going until the test stops it.
    for (let at = 0; at < 400; at += 1) await call("SET", `photo:${at}`, noise(at));
    const page = await open(cluster, "cluster");
    await expectText(card(page, "Shards"), "MiB");
    await expectText(card(page, "Nodes"), /(\d%\s+[\d.]+ [MG]iB[^]*){3}/);
    await expectText(card(page, "Links"), /node-1 to node-2\s+direct\s+\d/);
    await checkLayout(page, "cluster");
    await press(page, "Reshard");
    await page.getByLabel("Number of shards", { exact: true }).fill("6");
    await expectText(page.getByRole("dialog"), /2,73\d slots with about .* will move[^]*\(new\)/);
    await checkLayout(page, "reshard-plan");
    expect((await cluster.status()).reshard).toBeUndefined();
    await confirm(page, "Move slots", { "Rate limit in MiB/s": "0.1" });
    await expectText(card(page, "Slots"), "slots have moved");
    await checkLayout(page, "resharding");
    await press(page, "Stop moving");
    await confirm(page, "Stop moving");
    await expect.poll(async () => (await cluster.status()).reshard).toBeUndefined();
    await expectText(card(page, "Slots"), "Rebalance");
    await call("CLUSTER", "RESHARD", "6", "RATE", "100000000");
    await go(page, "Overview");
    await expectText(page.locator(".tiles"), /6 of 6/);
    await expect.poll(() => card(page, "Health").innerText(), { timeout: 60_000 }).not.toContain("being moved");
    await go(page, "Events");
    await expectText(card(page, "Events"), /the number of shards is 6.*CLUSTER RESHARD 6.*CLUSTER CANCEL-RESHARD/s);
  });

  test("a rebalance evens out uneven shards", async () => {
    const slotCounts = async (): Promise<number[]> =>
      (await cluster.status()).groups.map(({ slots }) => slots.reduce((sum, { from, to }) => sum + to - from + 1, 0));
    for (let at = 0; at < 100; at += 1) await call("SET", `{large}:${at}`, noise(at));
    const before = await slotCounts();
    const page = await open(cluster, "cluster");
    await press(page, "Rebalance");
    await expectText(page.getByRole("dialog"), /slots with about .* will move/);
    expect(await slotCounts()).toEqual(before);
    await confirm(page, "Move slots");
    await expect.poll(slotCounts, { timeout: 60_000 }).not.toEqual(before);
    await expect.poll(async () => (await cluster.status()).reshard, { timeout: 120_000 }).toBeUndefined();
  });

  test("a killed node, a lost quorum and the loss of the console's own node are reported, and so is the recovery", async () => {
    const groups = allGroupsOf(await cluster.status()).length;
    const page = await open(cluster, "cluster");
    await press(page, "Drain node-3");
    await expectText(page.getByRole("dialog"), "only 2 nodes would remain");
    await press(page, "Cancel");
    await cluster.kill("node-3");
    await expectText(card(page, "Nodes"), /node-3\s+unreachable/);
    await expect.poll(() => card(page, "Shards").getByText("leader", { exact: true }).count()).toBe(groups);
    await press(page, "Replace node-3");
    await expectText(page.getByRole("dialog"), `It copies ${groups} replicas`);
    await press(page, "Cancel");
    await checkLayout(page, "node-down");
    await cluster.kill("node-2");
    await expectText(page.getByRole("alert"), /There is no quorum for shards .* Start node-2 and node-3/);
    const data = await open(cluster, "data?key=user:249");
    await expectText(card(data, "Value"), "CLUSTERDOWN");
    await checkLayout(data, "no-quorum-data");
    await go(page, "Overview");
    await checkLayout(page, "no-quorum");
    await cluster.kill("node-1");
    await expectText(page.getByRole("alert"), "node-1 does not answer.");
    await checkLayout(page, "no-node");
    await cluster.startAll();
    await expectText(card(page, "Health"), "The cluster is healthy");
    await expectText(card(data, "Value"), '"id": 249');
    await go(page, "Data");
    await enter(page, "Key prefix or pattern", "user:249");
    await expectText(card(page, "Keys").getByRole("status"), "1 key");
  });
});

test("a hundred shards are visible at once, and a lost node is declared replaced", async () => {
  const cluster = await TestCluster.start({ shards: 100 });
  const page = await open(cluster, "cluster");
  await expect.poll(() => page.locator(".grid i.leader").count()).toBe(102);
  await checkLayout(page, "100-shards");
  await go(page, "Overview");
  await expectText(page.locator(".tiles"), "100 of 100");
  await checkLayout(page, "100-shards-overview");
  await go(page, "Cluster");
  await cluster.kill("node-2");
  await expect.poll(() => page.locator(".grid i.down").count()).toBe(102);
  await expect.poll(() => page.locator(".grid i.leader").count()).toBe(102);
  await checkLayout(page, "100-shards-node-down");
  await press(page, "Replace node-2");
  await confirm(page, "Replace");
  await expectText(card(page, "Nodes"), "replacing");
});

test("a stopped shard is shown with its cause and its remedy, until the command is skipped", async () => {
  const failing = await FailingCluster.start(1, { command: "append", key: "poison", effect: "throw" });
  await failing.awaitReply(/OK/, "SET", "a", "kept");
  await failing.call("APPEND", "a", "poison");
  await failing.awaitReady(1);
  const page = await open(failing.cluster);
  await expectText(card(page, "Health"), /Shard 2 has stopped, because APPEND.*--skip.*TypeError: planted mistake/s);
  expect(await card(page, "Health").innerText()).not.toContain("election");
  await checkLayout(page, "stopped-shard");
  await go(page, "Cluster");
  await expectText(card(page, "Shards"), "stopped");
  expect(await failing.sherd("cluster", "resume", "--skip", "--yes")).toMatchObject({ code: 0 });
  await go(page, "Events");
  await expectText(card(page, "Events"), /CLUSTER RESUME SKIP.*has stopped before APPEND/s);
  await expectText(page.getByRole("banner"), "Healthy");
  await checkLayout(page, "events-stopped-shard");
});

test("a mismatch is shown until it is acknowledged, and so is the last check of the replicas", async () => {
  const mistake = { command: "incrby", key: "balance", effect: "wrong-sum" } as const;
  const failing = await FailingCluster.start(3, mistake, ["node-1", "node-2"]);
  await failing.call("INCRBY", "balance", "25");
  expect(await failing.sherd("cluster", "verify")).toMatchObject({ code: 1 });
  await failing.awaitReady(0);
  const page = await open(failing.cluster);
  await expectText(card(page, "Health"), /found that shard \d had differing rows on node-3.*--acknowledge/s);
  await expectText(page.locator(".tiles"), "1 mismatch");
  await checkLayout(page, "mismatch");
  expect(await failing.sherd("cluster", "verify", "--acknowledge")).toMatchObject({ code: 0 });
  expect(await failing.sherd("cluster", "verify")).toMatchObject({ code: 0 });
  await expectText(page.locator(".tiles"), /Replica check\s+\d+ s ago\s+no open mismatch/);
  await expectText(card(page, "Health"), "is healthy");
  await go(page, "Events");
  await expectText(card(page, "Events"), /SHERD.VERIFY ACKNOWLEDGE.*had differing rows/s);
  await checkLayout(page, "events-mismatch");
});
