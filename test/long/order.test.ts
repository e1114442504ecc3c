/**
 * Small hashes and sets of integers have Valkey's order on five shards, also after copies, moves of slots, exports and
 * backups.
 */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { sherd } from "@sherd/testkit";
import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import type { Command } from "../../packages/server/src/core/execution/commands/testing/random-commands.ts";
import { integerSets, smallHashes } from "../../packages/server/src/core/execution/commands/testing/random-ordered.ts";
import { Asker, valkeyVersion } from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import { TestCluster } from "../harness/cluster.ts";
import { startRedis } from "../harness/redis.ts";

async function open(port: number): Promise<Asker> {
  const asker = await Asker.connect({ host: "127.0.0.1", port });
  onTestFinished(() => asker.close());
  return asker;
}

async function start() {
  const cluster = await TestCluster.start({ shards: 5 });
  const { respPort, httpPort } = cluster.file.nodes[0] as TestCluster["file"]["nodes"][number];
  const { port: valkeyPort } = await startRedis("valkey-server");
  const [node, valkey] = [await open(respPort), await open(valkeyPort)];
  const compare = async (when: string, commands: readonly Command[]): Promise<void> => {
    for (const command of commands)
      expect(await node.ask(command), `${when}: ${command.join(" ").slice(0, 200)}`).toBe(await valkey.ask(command));
  };
  return { respPort, httpPort, valkeyPort, node, valkey, compare };
}

const succeeds = async (...args: string[]): Promise<void> => expect(await sherd(...args)).toMatchObject({ code: 0 });

test.skipIf(valkeyVersion() === undefined)(
  "commands, scripts and transactions across shards have Valkey's order",
  async () => {
    const { compare } = await start();
    const command = fc.oneof(smallHashes, integerSets).map((words) => words.map((word) => word.replace(/^\{k\}/, "")));
    for (const commands of fc.sample(fc.array(command, { minLength: 1, maxLength: 3 }), 400))
      await compare("random", commands.length === 3 ? [["multi"], ...commands, ["exec"]] : commands);
  },
);

test.skipIf(valkeyVersion() === undefined)("copies, moves of slots, exports and backups keep the order", async () => {
  const { respPort, httpPort, valkeyPort, node, valkey, compare } = await start();
  const directory = mkdtempSync(join(tmpdir(), "sherd-order-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const reads: Command[] = [];
  for (const size of [10, 100, 512]) {
    const names = Array.from({ length: size }, (_, at) => String((at * 7_919) % 1_000));
    for (const key of [`h${size}`, `ttl${size}`])
      await valkey.ask(["hset", key, ...names.flatMap((name) => [name, "v"])]);
    await valkey.ask(["sadd", `s${size}`, ...names]);
    reads.push(["hgetall", `h${size}`], ["hgetall", `ttl${size}`], ["smembers", `s${size}`]);
  }
  const [ours, theirs, at] = [`127.0.0.1:${respPort}`, `127.0.0.1:${valkeyPort}`, ["--port", `${respPort}`]];
  await succeeds("copy", "--from", theirs, "--to", ours);
  await succeeds("copy", "--from", theirs, "--to", ours, "--verify");
  await compare("copy from Valkey", reads);
  await valkey.ask(["flushall"]);
  await succeeds("copy", "--from", ours, "--to", theirs);
  await compare("copy to Valkey", reads);
  // Only our side gets TTLs, because Valkey would give up the order.
  for (const key of ["ttl10", "ttl100", "ttl512"])
    expect(await node.ask(["hexpire", key, "9000", "fields", "1", "919"])).toBe("[1]");
  await succeeds("cluster", "reshard", "--shards", "2", "--wait", "--http-port", `${httpPort}`);
  await compare("reshard", reads);
  await succeeds("backup", directory, ...at);
  await succeeds("export", join(directory, "all.jsonl"), ...at);
  await succeeds("export", join(directory, "all.rdb"), "--rdb-target", "valkey", ...at);
  const files = readdirSync(directory).filter((name) => /\.(jsonl|gz|zst|rdb)$/.test(name));
  expect(files).toHaveLength(3);
  for (const file of files) {
    expect(await node.ask(["flushall"])).toBe("OK");
    await succeeds("import", join(directory, file), ...at);
    await compare(file, reads);
    expect(await node.ask(["hpersist", "ttl512", "fields", "1", "919"])).toBe("[1]");
  }
});
