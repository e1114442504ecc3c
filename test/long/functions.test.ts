/**
 * Functions give the replies of Valkey on one shard and on five, and survive restarts, moves of slots, export, import
 * and copy.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { RespConnection } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { valkeyVersion } from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import {
  comparable,
  functionSequences,
  LAST_DUMP,
  type Plain,
  plain,
} from "../../packages/server/src/core/execution/scripting/testing/random-functions.ts";
import { TestCluster } from "../harness/cluster.ts";
import { startRedis } from "../harness/redis.ts";

const TIMEOUT = { timeout: 480_000 };
const withValkey = test.skipIf(valkeyVersion() === undefined);

type Ask = (...argv: string[]) => Promise<Plain>;

const askerOf =
  (connection: RespConnection): Ask =>
  async (...argv) =>
    plain(await connection.call(argv.map((word) => Buffer.from(word, "latin1"))));

async function connect(cluster: TestCluster, name = "node-1"): Promise<Ask> {
  const { host, respPort } = cluster.node(name);
  const connection = await RespConnection.open({ host, port: respPort, replyTimeoutMs: 90_000 });
  onTestFinished(() => connection.destroy());
  return askerOf(connection);
}

withValkey.for([1, 5])("random sequences on %i shards give the replies of Valkey", TIMEOUT, async (shards) => {
  const cluster = await TestCluster.start({ shards });
  const nodes = await Promise.all(cluster.names.map((name) => connect(cluster, name)));
  const valkey = askerOf((await startRedis("valkey-server")).connection);
  /** Sends the commands one by one, or as a transaction. */
  const send = async (ask: Ask, commands: readonly (readonly string[])[], dump: string): Promise<Plain[]> => {
    const all = commands.length > 1 ? [["multi"], ...commands, ["exec"]] : commands;
    const replies = await Promise.all(
      all.map((argv) => ask(...argv.map((word) => (word === LAST_DUMP ? dump : word)))),
    );
    return commands.length > 1 ? (replies.at(-1) as Plain[]) : replies;
  };
  const property = fc.asyncProperty(functionSequences, async (sequence) => {
    let dumps = { ours: "", theirs: "" };
    for (let at = 0; at < sequence.length; ) {
      const commands = sequence.slice(at, at + (at % 7 === 4 ? 3 : 1));
      at += commands.length;
      const ours = await send(nodes[at % nodes.length] as Ask, commands, dumps.theirs);
      const theirs = await send(valkey, commands, dumps.ours);
      for (const [index, argv] of commands.entries()) {
        if (argv[1] === "dump") dumps = { ours: ours[index] as string, theirs: theirs[index] as string };
        expect(comparable(argv, ours[index] as Plain), argv.join(" ")).toEqual(
          comparable(argv, theirs[index] as Plain),
        );
      }
    }
  });
  await fc.assert(property, { numRuns: 20, seed: shards, endOnFailure: true });
});

const library = (name: string, result: number, paddingBytes = 0): string =>
  `#!lua name=${name}\n--${"x".repeat(paddingBytes)}\nredis.register_function('${name}', function(keys) redis.call('mget', 'a', 'b', 'c') return ${result} end)`;

/** Calls the function through keys of many slots, and returns the different replies. */
const callEverywhere = async (ask: Ask, name: string): Promise<Plain[]> => [
  ...new Set(await Promise.all("abcdefgh".split("").map((key) => ask("fcall", name, "1", key)))),
];

test("libraries and scripts at their size limits reach new shards, and survive a restart", TIMEOUT, async () => {
  const cluster = await TestCluster.start({ shards: 1 });
  const ask = await connect(cluster);
  const large = (at: number): string => library(`large${at}`, at, 6 * 1024 * 1024);
  for (let at = 0; at < 5; at += 1) expect(await ask("function", "load", large(at))).toBe(`large${at}`);
  expect(await ask("function", "load", large(5))).toMatch(/^-ERR the function libraries would exceed 33554432 bytes/);
  const shas: string[] = [];
  for (let at = 0; at < 5; at += 1)
    shas.push((await ask("script", "load", `return ${at} --${"x".repeat(8 * 1024 * 1024 - 16)}`)) as string);
  expect(await ask("script", "exists", ...shas)).toEqual([0, 1, 1, 1, 1]);
  const { httpPort } = cluster.firstNode;
  let [isMoving, longestMs] = [true, 0];
  const moving = sherd("cluster", "reshard", "--shards", "2", "--wait", "--http-port", `${httpPort}`).finally(() => {
    isMoving = false;
  });
  while (isMoving) {
    const fromMs = Date.now();
    const replies = await Promise.all("abcdefghijklmnop".split("").map((key) => ask("set", key, "1")));
    expect(new Set(replies)).toEqual(new Set(["OK"]));
    longestMs = Math.max(longestMs, Date.now() - fromMs);
    await sleep(100);
  }
  console.log(`The longest write during the move took ${longestMs} ms.`);
  const resharded = await moving;
  expect(resharded, resharded.output).toMatchObject({ code: 0 });
  expect(await callEverywhere(ask, "large3")).toEqual([3]);
  await cluster.killAll();
  await cluster.startAll();
  const again = await connect(cluster, "node-2");
  expect(await callEverywhere(again, "large4")).toEqual([4]);
  for (const key of ["a", "b"]) expect(await again("evalsha", shas[3] as string, "1", key)).toBe(3);
  const dump = (await again("function", "dump")) as string;
  expect([await again("function", "flush"), await again("function", "restore", dump)]).toEqual(["OK", "OK"]);
  expect(await callEverywhere(again, "large0")).toEqual([0]);
});

withValkey("copy, export and import carry the libraries", TIMEOUT, async () => {
  const cluster = await TestCluster.start({ shards: 3 });
  const ours = await connect(cluster);
  const { connection, port } = await startRedis("valkey-server");
  const valkey = askerOf(connection);
  const { host, respPort } = cluster.firstNode;
  const [sherdAddress, valkeyAddress] = [`${host}:${respPort}`, `127.0.0.1:${port}`];
  const succeeds = async (code: number, text: string, ...args: string[]): Promise<void> => {
    const ended = await sherd(...args);
    expect(ended, ended.output).toMatchObject({ code, output: expect.stringContaining(text) });
  };
  for (const name of ["f", "g"]) await valkey("function", "load", library(name, 1));
  await ours("function", "load", library("g", 2));
  await succeeds(1, "not replaced: the function libraries g,", "copy", "--from", valkeyAddress, "--to", sherdAddress);
  expect([await callEverywhere(ours, "f"), await callEverywhere(ours, "g")]).toEqual([[1], [2]]);
  await succeeds(0, "with 2 function libraries", "copy", "--from", sherdAddress, "--to", valkeyAddress, "--replace");
  expect(await valkey("fcall", "g", "0")).toBe(2);

  const directory = mkdtempSync(join(tmpdir(), "sherd-functions-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const args = [join(directory, "all.jsonl"), "--host", host, "--port", `${respPort}`];
  await succeeds(0, "with 2 function libraries", "export", ...args);
  expect(await ours("function", "flush")).toBe("OK");
  await succeeds(0, "with 2 function libraries", "import", ...args);
  expect([await callEverywhere(ours, "f"), await callEverywhere(ours, "g")]).toEqual([[1], [2]]);
});
