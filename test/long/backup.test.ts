/**
 * While clients move money between accounts, a leader is killed and slots move, every export has the same total. It
 * prints the clients' p99 latency. Backups are verified, rotated and restored. `SHERD_TEST_DATA_MIB` sets the size.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type RespConnection, RespError } from "@sherd/client";
import { Bystanders, SHERD_CLI, sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { redisVersion } from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import { openSource, readStore, Store } from "../../packages/server/src/transfer/data/index.ts";
import { withSource } from "../../packages/server/src/transfer/driver/index.ts";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";
import { contentsOf, writeEveryType } from "../harness/every-type.ts";
import { startRedis } from "../harness/redis.ts";
import { give, isMoving } from "../harness/reshard/moves.ts";
import { ALICE, ask, dial } from "../harness/users.ts";
import { eventually } from "../harness/wait.ts";

const ACCOUNTS = 2_000;
const BALANCE = 100;
const TELLERS = 8;
/** Other keys, so that an export takes long enough for a fault to fall into it. */
const FILLER_KEYS = Number(process.env["SHERD_TEST_DATA_MIB"] ?? 8) * 1_024;
const BASELINE_MS = 4_000;

async function openStore(port: number): Promise<Store> {
  const store = await Store.open({ host: "127.0.0.1", port }, { timeoutMs: 60_000, notify: () => undefined });
  onTestFinished(() => store.destroy());
  return store;
}

async function fill(node: RespConnection, prefix: string, count: number, value: string): Promise<void> {
  for (let from = 0; from < count; from += 1_000) {
    const keys = Array.from({ length: Math.min(1_000, count - from) }, (_, at) => `${prefix}:${from + at}`);
    expect(new Set(await Promise.all(keys.map((key) => node.call(["SET", key, value]))))).toEqual(new Set(["OK"]));
  }
}

/** Transfers money through the first node until the test ends. Returns a function that counts the transfers so far. */
async function startTellers(cluster: TestCluster): Promise<() => number> {
  let [transfers, isOver] = [0, false];
  const work = async (node: RespConnection, teller: number): Promise<void> => {
    for (let round = 0; !isOver; round += 1) {
      const [from, to] = [(round * 7 + teller * 251) % ACCOUNTS, (round * 13 + teller * 97 + 1) % ACCOUNTS];
      const commands = [["MULTI"], ["DECRBY", `account:${from}`, "7"], ["INCRBY", `account:${to}`, "7"], ["EXEC"]];
      const reply = (await Promise.all(commands.map((command) => node.call(command)))).at(-1);
      if (!(reply instanceof RespError)) transfers += 1;
      await sleep(10);
    }
  };
  const nodes = await Promise.all(Array.from({ length: TELLERS }, () => dial(cluster, "node-1")));
  const working = Promise.all(nodes.map(work));
  onTestFinished(async () => {
    isOver = true;
    await working;
  });
  return () => transfers;
}

/** Exports through a pipe, runs `meanwhile` while the export stalls on it, and checks the result. */
async function checkExport(cluster: TestCluster, meanwhile: () => Promise<unknown> = async () => {}): Promise<void> {
  const args = [SHERD_CLI, "export", "--require-snapshot", "--port", `${cluster.firstNode.respPort}`];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"] });
  onTestFinished(() => void child.kill());
  let [text, report] = ["", ""];
  child.stderr.on("data", (bytes: Buffer) => (report += bytes.toString()));
  const closed = once(child, "close");
  for await (const bytes of child.stdout) {
    if (text === "") await meanwhile();
    text += (bytes as Buffer).toString();
  }
  expect((await closed)[0], report).toBe(0);
  const balances = [...text.matchAll(/^\{"key":"account:\d+","value":"(-?\d+)"/gm)].map(([, value]) => Number(value));
  expect(balances).toHaveLength(ACCOUNTS);
  expect(balances.reduce((sum, balance) => sum + balance)).toBe(ACCOUNTS * BALANCE);
  expect(text.match(/^\{"key":"filler:/gm)).toHaveLength(FILLER_KEYS);
}

test("the bank's total is right in every export, under transfers, a killed leader and a reshard", async () => {
  const cluster = await TestCluster.start();
  const node = await dial(cluster, "node-1");
  expect(await node.call(["CONFIG", "SET", "leaders-follow-traffic", "no"])).toBe("OK");
  await fill(node, "account", ACCOUNTS, `${BALANCE}`);
  await fill(node, "filler", FILLER_KEYS, "x".repeat(1_000));
  const transfers = await startTellers(cluster);

  const bystanders = new Bystanders(cluster.file.nodes, 3);
  await sleep(BASELINE_MS / 2);
  bystanders.takeLatencies();
  await sleep(BASELINE_MS);
  const before = bystanders.takeLatencies();
  for (let round = 0; round < 3; round += 1) await checkExport(cluster);
  const during = bystanders.takeLatencies();
  await bystanders.stopAndCheck();
  console.log(
    `p99 of other clients during exports: ${during.p99Ms} ms (before: ${before.p99Ms}; aim: at most three times as long)\n` +
      `their longest request: ${during.maxMs} ms (before: ${before.maxMs})`,
  );

  // The leader dies during one export. It returns without its pins during the next, and leads again.
  const victim = [...(await cluster.leaders()).values()].find((name) => name !== "node-1") as string;
  await checkExport(cluster, () => cluster.kill(victim));
  await cluster.start(victim);
  await checkExport(cluster, async () => {
    await (await cluster.restart(victim)).ready;
    await eventually(
      `${victim} to lead`,
      60_000,
      async () => [...(await cluster.leaders()).values()].includes(victim) || undefined,
    );
  });

  // The first export is opened before the slots move, and read after they have moved and their old rows are deleted.
  await checkExport(cluster, async () => {
    await give(cluster, ["RESHARD", 7, "RATE", FILLER_KEYS * 64]);
    do await checkExport(cluster);
    while (await isMoving(cluster));
  });
  const sofar = transfers();
  await checkExport(cluster, () => eventually("more transfers", 60_000, () => transfers() > sofar + 50 || undefined));
});

test("a backup is verified, rotated and recorded, and restores with its users into another number of shards", async () => {
  const cluster = await TestCluster.start({ shards: 3 });
  const [node, directory] = [await dial(cluster, "node-1"), join(newDirectory(), "backups")];
  const at = ["--port", `${cluster.firstNode.respPort}`];
  await writeEveryType(node, 14_000);
  const library = "#!lua name=library\nredis.register_function('one', function() return 1 end)";
  expect(await ask(node, "FUNCTION", "LOAD", library)).toBe("library");
  expect(await ask(node, "ACL", "SETUSER", "alice", "on", ">pw", "~app:*", "+@all")).toBe('"OK"');
  const metrics = async (): Promise<string> =>
    (await fetch(`http://127.0.0.1:${cluster.node("node-2").httpPort}/metrics`)).text();
  expect(await metrics()).not.toMatch(/^sherd_last_backup_age_seconds/m);

  // The command of the systemd unit, without its TLS options.
  const unit = readFileSync(new URL("../../deploy/sherd-backup.service", import.meta.url), "utf8");
  const command = (/^ExecStart=sherd (.*) \$\w+$/m.exec(unit)?.[1] ?? "").replace("/var/lib/sherd-backups", directory);
  for (let round = 0; round < 3; round += 1) {
    const result = await sherd(...command.split(" "), "--keep", "2", ...at);
    expect(result).toMatchObject({
      code: 0,
      output: expect.stringMatching(/a snapshot of .*with 2 users\nverified /s),
    });
    expect(result.output.includes("removed sherd-")).toBe(round === 2);
  }
  const names = readdirSync(directory)
    .filter((name) => name.startsWith("sherd-"))
    .sort();
  expect(names.map((name) => name.replace(/^sherd-.*Z/, ""))).toEqual(
    [0, 1].flatMap(() => [".jsonl.gz", ".jsonl.gz.sha256"]),
  );
  const [older, , newest] = names.map((name) => join(directory, name)) as [string, string, string];
  expect(execFileSync("sha256sum", ["--check", `${newest}.sha256`], { cwd: directory }).toString()).toContain("OK");
  const age = await eventually(
    "the metric",
    60_000,
    async () => /^sherd_last_backup_age_seconds (.*)/m.exec(await metrics())?.[1],
  );
  expect(Number(age)).toBeLessThan(300);
  const recordedMs = Number(await node.call(["SHERD.LASTBACKUP"]));
  expect(newest).toContain(new Date(recordedMs).toISOString().replaceAll(":", "-"));
  expect(await node.call(["SHERD.LASTBACKUP", "1000"])).toBe(recordedMs);

  // The rights that the manual lists are enough.
  const manual = readFileSync(new URL("../../docs/run/access-control.md", import.meta.url), "utf8");
  const rules = /^redis-cli acl setuser ([^`]*)/m.exec(manual)?.[1]?.match(/[^\s'\\]+/g) ?? [];
  expect(await ask(node, "ACL", "SETUSER", ...rules)).toBe('"OK"');
  const limited = await sherd("backup", newDirectory(), "--users", "--user", "backup", "--password", "secret", ...at);
  expect(limited).toMatchObject({ code: 0, output: expect.not.stringContaining("left out") });

  // Without the right to read the scripts or the libraries, the backup is incomplete and replaces no other.
  for (const rule of ["sherd.scripts", "function|list"]) {
    expect(await ask(node, "ACL", "SETUSER", ...rules, `-${rule}`)).toBe('"OK"');
    const partial = await sherd("backup", directory, "--keep", "1", "--user", "backup", "--password", "secret", ...at);
    expect(partial).toMatchObject({ code: 1, output: expect.stringContaining("no complete one was removed") });
  }

  // A user who may not read all keys gets no snapshot, and so no backup.
  const refused = await sherd(
    "backup",
    directory,
    "--keep",
    "1",
    "--user",
    ALICE.username,
    "--password",
    ALICE.password,
    ...at,
  );
  expect(refused).toMatchObject({ code: 2, output: expect.stringContaining("needs the key pattern ~*") });
  expect(await sherd("backup", directory, "--verify")).toMatchObject({ code: 0 });
  // This byte of gzip's header is not covered by its own checksum.
  writeFileSync(older, readFileSync(older).fill(7, 4, 5));
  expect(await sherd("backup", directory, "--verify")).toMatchObject({
    code: 1,
    output: expect.stringContaining(`FAILED ${older}`),
  });

  const other = await TestCluster.start({ nodes: 1, shards: 7 });
  const there = ["--port", `${other.firstNode.respPort}`];
  expect(await sherd("import", older, ...there)).toMatchObject({
    code: 2,
    output: expect.stringContaining("SHERD_BACKUP_CORRUPT"),
  });
  expect(await sherd("import", newest, "--users", ...there)).toMatchObject({ code: 0 });
  const [source, target] = [await openStore(cluster.firstNode.respPort), await openStore(other.firstNode.respPort)];
  expect(await contentsOf((sink) => readStore(target, sink))).toEqual(
    await contentsOf((sink) => readStore(source, sink)),
  );
  expect(await ask(await dial(other, "node-1"), "FCALL", "one", "0")).toBe("1");
  expect(await ask(await dial(other, "node-1", ALICE), "GET", "plain")).toContain("NOPERM");

  // The backup of the new cluster leaves those of the old one alone.
  const ofOther = await sherd("backup", directory, "--keep", "1", ...there);
  expect(ofOther).toMatchObject({ code: 0, output: expect.stringContaining(`${newest}: it is a backup of another`) });
  expect(ofOther.output).not.toContain("removed sherd-");
});

test("an export starts again if its only replica restarts", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 2 });
  await fill(await dial(cluster, "node-1"), "key", 10, "value");
  const store = await openStore(cluster.firstNode.respPort);
  let attempts = 0;
  const contents = await withSource(
    () => openSource(store),
    { mayRepeat: true, warn: () => undefined },
    async (source) => {
      attempts += 1;
      if (attempts === 1) await (await cluster.restart("node-1")).ready;
      return contentsOf((sink) => source.read(sink));
    },
  );
  expect([attempts, contents.length]).toEqual([2, 10]);
});

test.skipIf(redisVersion() === undefined)("an export of Redis says that it is no snapshot", async () => {
  const { connection, port } = await startRedis();
  await fill(connection, "key", 10, "value");
  const at = ["--port", `${port}`];
  const output = expect.stringMatching(/exported 10 keys.*not a snapshot/s) as string;
  expect(await sherd("export", "--no-snapshot", ...at)).toEqual({ code: 0, output });
  expect(await sherd("backup", newDirectory(), "--no-snapshot", ...at)).toEqual({ code: 0, output });
  expect(await sherd("export", ...at)).toMatchObject({ code: 2 });
});
