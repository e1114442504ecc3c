/**
 * Restores from S3 to 20 random times and to before a FLUSHALL are exact, after killed leaders and archivers, reshards
 * and an outage of the store. It prints the archive's lag. A waiting archiver takes over by itself (needs `weed`).
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type RespConnection, RespError } from "@sherd/client";
import { type SherdProcess, summarizeLatencies } from "@sherd/testkit";
import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { readStore, Store } from "../../packages/server/src/transfer/data/index.ts";
import { TestArchive } from "../harness/archive.ts";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";
import { contentsOf, writeEveryType } from "../harness/every-type.ts";
import { give, isMoving } from "../harness/reshard/moves.ts";
import { hasSeaweedFs, startSeaweedFs } from "../harness/seaweedfs.ts";
import { ask, dial } from "../harness/users.ts";
import { eventually } from "../harness/wait.ts";

const ACCOUNTS = Array.from({ length: 200 }, (_, number) => `account:${number}`);
const BALANCE = 1_000;
const TELLERS = 4;
const RESTORES = 20;
const MARGIN_MS = 1_000;
const TTL_MS = 4_000;
const CALM_MS = 8_000;
/** This is longer than the S3 client retries by itself. */
const OUTAGE_MS = 20_000;
const TAKEOVER_MS_MAX = 20_000;
const SCRIPT = `redis.call('DECR', KEYS[1]) redis.call('INCR', KEYS[2])
redis.call('SET', KEYS[3], 'x') return redis.call('SET', KEYS[4], 'x', 'PX', ${TTL_MS})`;

/** A transfer also writes `receipt:NUMBER`, and `lease:NUMBER` with a TTL. */
interface Transfer {
  readonly from: string;
  readonly to: string;
  readonly sentMs: number;
  /** It stays infinite if the reply was an error. */
  acknowledgedMs: number;
}

/** Repeats `step` until the returned function is called. */
function repeat(pauseMs: number, step: () => Promise<unknown>): () => Promise<void> {
  let isOver = false;
  const running = (async () => {
    for (; !isOver; await sleep(pauseMs)) await step();
  })();
  const stop = (): Promise<void> => {
    isOver = true;
    return running;
  };
  onTestFinished(stop);
  return stop;
}

async function transferOnce(node: RespConnection, transfers: Transfer[]): Promise<void> {
  const number = transfers.length;
  const [from, to] = [number % 199, (number * 13 + 1) % 197].map((at) => ACCOUNTS[at]) as [string, string];
  const [receipt, lease] = [`receipt:${number}`, `lease:${number}`];
  const lines = ["MULTI", `DECR ${from}`, `INCR ${to}`, `SET ${receipt} x`, `SET ${lease} x PX ${TTL_MS}`, "EXEC"];
  const commands =
    number % 2 === 0 ? lines.map((line) => line.split(" ")) : [["EVAL", SCRIPT, "4", from, to, receipt, lease]];
  const transfer = { from, to, sentMs: Date.now(), acknowledgedMs: Number.POSITIVE_INFINITY };
  transfers.push(transfer);
  const reply = (await Promise.all(commands.map((command) => node.call(command)))).at(-1);
  if (!(reply instanceof RespError)) transfer.acknowledgedMs = Date.now();
}

/** Each balance must follow from the receipts, which implies the right total and whole transactions. */
function checkState(text: string, transfers: readonly Transfer[], atMs: number): void {
  const values = new Map(
    [...text.matchAll(/^\{"key":"(\w+:\d+)","value":"(.*?)"/gm)].map(([, key, value]) => [key, value]),
  );
  const balances = new Map(ACCOUNTS.map((account) => [account, BALANCE]));
  const problems: string[] = [];
  for (const [number, { from, to, sentMs, acknowledgedMs }] of transfers.entries()) {
    const [hasReceipt, hasLease] = [values.has(`receipt:${number}`), values.has(`lease:${number}`)];
    if (!hasReceipt && acknowledgedMs <= atMs - MARGIN_MS) problems.push(`${number} is missing`);
    if (hasReceipt && sentMs >= atMs + MARGIN_MS) problems.push(`${number} was sent later`);
    if (hasLease && (!hasReceipt || acknowledgedMs + TTL_MS <= atMs - MARGIN_MS))
      problems.push(`${number} has a lease`);
    if (!hasReceipt) continue;
    if (!hasLease && sentMs + TTL_MS >= atMs + MARGIN_MS) problems.push(`${number} lacks its lease`);
    balances.set(from, (balances.get(from) as number) - 1);
    balances.set(to, (balances.get(to) as number) + 1);
  }
  const time = new Date(atMs).toISOString();
  expect(problems, time).toEqual([]);
  expect(
    ACCOUNTS.map((account) => Number(values.get(account))),
    time,
  ).toEqual([...balances.values()]);
}

async function lastingKeysOf(cluster: TestCluster): Promise<string[]> {
  const address = { host: "127.0.0.1", port: cluster.firstNode.respPort };
  const store = await Store.open(address, { timeoutMs: 60_000, notify: () => undefined });
  const lines = await contentsOf((sink) => readStore(store, sink)).finally(() => store.destroy());
  return lines.filter((line) => !line.includes("lease:"));
}

async function printLag(archive: TestArchive, label: string, during: () => Promise<unknown>): Promise<void> {
  const lagsMs: number[] = [];
  const stop = repeat(100, () => archive.restorableToMs().then((timeMs) => lagsMs.push(Date.now() - timeMs)));
  await during();
  await stop();
  const { p50Ms, maxMs } = summarizeLatencies(lagsMs);
  console.log(`the archive's lag ${label}: median ${p50Ms} ms, at most ${maxMs} ms`);
}

test.skipIf(!hasSeaweedFs)(
  "any time is restored from S3 after kills, reshards and an outage",
  { timeout: 900_000 },
  async () => {
    const s3 = await startSeaweedFs();
    onTestFinished(() => s3.stop());
    const cluster = await TestCluster.start({ shards: 3, fixedLeaders: true });
    const [node, archive] = [await dial(cluster, "node-1"), new TestArchive(cluster, `${s3.url}/bank`, s3.env)];
    expect(await node.call(["MSET", ...ACCOUNTS.flatMap((account) => [account, `${BALANCE}`])])).toBe("OK");
    await writeEveryType(await dial(cluster, "node-1"), 2_000);
    const transfers: Transfer[] = [];
    const connections = await Promise.all(Array.from({ length: TELLERS }, () => dial(cluster, "node-1")));
    const tellers = connections.map((connection) => repeat(40, () => transferOnce(connection, transfers)));
    const archivers = [archive.follow()];
    const fromMs = await archive.caughtUp();
    const library = "#!lua name=library\nredis.register_function('one', function() return 1 end)";
    expect(await ask(node, "FUNCTION", "LOAD", library)).toBe("library");
    await printLag(archive, "without faults (aim: at most 5000 ms)", () => sleep(CALM_MS));

    const moved = () => eventually("the reshard", 120_000, async () => !(await isMoving(cluster)) || undefined);
    await printLag(archive, "under kills and reshards", async () => {
      await give(cluster, ["RESHARD", 5]);
      for (const victim of ["node-2", "node-3"]) {
        const leads = async () => [...(await cluster.leaders()).values()].includes(victim) || undefined;
        await eventually(`${victim} to lead`, 60_000, leads);
        await Promise.all([cluster.kill(victim), archivers.pop()?.signal("SIGKILL")]);
        archivers.push(archive.follow());
        await archive.caughtUp();
        await cluster.start(victim);
      }
      await moved();
      // From here on, two archivers share the destination.
      archivers.push(archive.follow());
      await give(cluster, ["RESHARD", 4]);
      await moved();
      await archive.caughtUp();
    });
    await printLag(archive, `with an outage of ${OUTAGE_MS} ms`, async () => {
      const sent = transfers.length;
      s3.pause();
      await sleep(OUTAGE_MS);
      expect(transfers.length, "writes do not wait for the archive").toBeGreaterThan(sent + 10 * TELLERS);
      s3.resume();
      await archive.caughtUp();
    });
    await Promise.all(tellers.map((stop) => stop()));
    const toMs = Date.now();
    const acknowledged = transfers.filter(({ acknowledgedMs }) => acknowledgedMs <= toMs).length;
    expect(acknowledged).toBeGreaterThan(transfers.length / 2);

    const before = await lastingKeysOf(cluster);
    const pipeline = [["SET", "last", "x"], ["FLUSHALL"], ["SET", "after", "x"]];
    expect(await Promise.all(pipeline.map((command) => node.call(command)))).toEqual(["OK", "OK", "OK"]);
    await archive.caughtUp();
    for (const archiver of archivers) expect(await archiver.signal("SIGTERM")).toEqual({ code: 0, signal: null });
    await Promise.all(cluster.names.map((name) => cluster.kill(name)));
    console.log(`${acknowledged} transfers in ${toMs - fromMs} ms\n${await archive.restore("--list")}`);

    const other = await TestCluster.start({ nodes: 1, shards: 2 });
    await archive.restore("--before", await archive.idOfFlush(), "--port", `${other.firstNode.respPort}`);
    const restored = await dial(other, "node-1");
    expect([await ask(restored, "DEL", "last"), await ask(restored, "FCALL", "one", "0")]).toEqual(["1", "1"]);
    expect(await lastingKeysOf(other)).toEqual(before);

    const file = join(newDirectory(), "restored.jsonl");
    for (const atMs of fc.sample(fc.noBias(fc.integer({ min: fromMs, max: toMs })), RESTORES)) {
      await archive.restore("--at", new Date(atMs).toISOString(), "--output", file, "--replace");
      checkState(readFileSync(file, "utf8"), transfers, atMs);
    }
    const verified = await archive.run("backup", "--verify");
    expect(verified.code, verified.output).toBe(0);
  },
);

test.skipIf(!hasSeaweedFs)(
  "a waiting archiver takes over on S3 from one that hangs or dies, and leaves no gap",
  { timeout: 600_000 },
  async () => {
    const s3 = await startSeaweedFs();
    onTestFinished(() => s3.stop());
    const cluster = await TestCluster.start({ shards: 3 });
    const [node, archive] = [await dial(cluster, "node-1"), new TestArchive(cluster, `${s3.url}/bank`, s3.env)];
    expect(await node.call(["MSET", ...ACCOUNTS.flatMap((account) => [account, `${BALANCE}`])])).toBe("OK");
    const transfers: Transfer[] = [];
    const stopTeller = repeat(40, () => transferOnce(node, transfers));
    const standsBy = (archiver: SherdProcess, times: number) =>
      expect.poll(() => archiver.output.match(/standing by/g) ?? [], { timeout: 60_000 }).toHaveLength(times);
    const takesOver = async (archiver: SherdProcess): Promise<void> => {
      const before = archiver.output.length;
      await expect.poll(() => archiver.output.slice(before), { timeout: 60_000 }).toContain("continuing timeline 1");
      await archive.caughtUp();
    };
    const first = archive.follow();
    const timesMs = [await archive.caughtUp()];
    const second = archive.follow();
    await standsBy(second, 1);
    await sleep(TAKEOVER_MS_MAX);
    expect(second.output, "it waits while the first one works").not.toContain("timeline");

    process.kill(first.pid, "SIGSTOP");
    timesMs.push(Date.now() + 3 * MARGIN_MS);
    await takesOver(second);
    // The store must refuse the segment that the first one writes when it wakes up.
    process.kill(first.pid, "SIGCONT");
    await standsBy(first, 1);
    expect(first.output).toContain("another process has taken over");
    timesMs.push(await archive.caughtUp());
    expect(second.output).not.toContain("another process has taken over");

    await second.signal("SIGKILL");
    timesMs.push(Date.now() + 3 * MARGIN_MS);
    await takesOver(first);
    await stopTeller();
    await sleep(MARGIN_MS);
    timesMs.push(await archive.caughtUp());
    expect(await first.signal("SIGTERM")).toEqual({ code: 0, signal: null });

    expect((await archive.restore("--list")).match(/^\d+(?= +\d{4}-)/gm)).toEqual(["1"]);
    const file = join(newDirectory(), "restored.jsonl");
    for (const atMs of timesMs) {
      await archive.restore("--at", new Date(atMs).toISOString(), "--output", file, "--replace");
      checkState(readFileSync(file, "utf8"), transfers, atMs);
    }
    const verified = await archive.run("backup", "--verify");
    expect(verified.code, verified.output).toBe(0);
  },
);
