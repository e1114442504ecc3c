/** Replays the JSON commands of servers whose modules differ from that of Redis 8. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { encodeCommand, RespConnection } from "@sherd/client";
import { SherdProcess, sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { bytesFrom, rdbString } from "../../packages/server/src/core/rdb/testing/payloads.ts";
import { ask } from "../harness/contents.ts";
import { newDirectory } from "../harness/directory.ts";
import { clusterForFile } from "../harness/file-cluster.ts";
import { ScriptedMaster } from "../harness/scripted-master.ts";

const FAR_MS = 4_000_000_000_123;

const words = (...lines: readonly string[]): string[][] => lines.map((line) => line.split(" "));
const snapshotOf = (field: string, version: string): Uint8Array =>
  bytesFrom("REDIS0011", 250, rdbString(field), rdbString(version), 255, new Uint8Array(8));

const cluster = clusterForFile({ nodes: 1, shards: 2 });

async function connect() {
  const port = cluster().firstNode.respPort;
  const node = await RespConnection.open({ host: "127.0.0.1", port });
  onTestFinished(() => node.destroy());
  return { port, node };
}

test("a copy of valkey-json keeps emptied documents and their TTLs, also after the copier has restarted", async () => {
  const { port, node } = await connect();
  const master = await ScriptedMaster.start(snapshotOf("valkey-ver", "9.0.0"));
  const copy = [
    "copy",
    "--from",
    `127.0.0.1:${master.port}`,
    "--to",
    `127.0.0.1:${port}`,
    "--spool",
    join(newDirectory(), "spool"),
  ];
  const copier = new SherdProcess([...copy, "--follow"]);
  onTestFinished(async () => void (await copier.signal("SIGKILL")));
  master.propagate(words('JSON.SET object $ {"a":1}'));
  await expect.poll(() => ask(node, "EXISTS object"), { timeout: 30_000 }).toBe(1);
  await copier.signal("SIGKILL");
  master.propagate([
    ...words("JSON.DEL object $.a", "JSON.SET object $.b 2", "JSON.DEL missing $.a"),
    ...words("JSON.SET array $ [1]", `PEXPIREAT array ${FAR_MS}`, "JSON.FORGET array [0]"),
    ...words('JSON.SET renewed $ {"a":1}', "PEXPIREAT renewed 5", "JSON.DEL renewed a", "PERSIST renewed"),
    ...words("JSON.SET deleted $ [1]", "JSON.DEL deleted ."),
    ...words(
      'JSON.SET cleared $ ["s",true,[1]]',
      ...["$[0]", "[1]", "$[2]", "$[3]"].map((path) => `JSON.CLEAR cleared ${path}`),
    ),
  ]);
  const { code, output } = await sherd(...copy, "--finish");
  expect(code, output).toBe(0);
  expect(await ask(node, "JSON.MGET object missing array renewed deleted cleared .")).toEqual([
    '{"b":2}',
    null,
    "[]",
    "{}",
    null,
    '["",false,[]]',
  ]);
  expect([await ask(node, "PEXPIRETIME array"), master.fullSyncs]).toEqual([FAR_MS, 1]);
});

test("a command in an append-only file has the effect that it had in its server, or is reported", async () => {
  const { port, node } = await connect();
  const file = join(newDirectory(), "appendonly.aof");
  const valkey = snapshotOf("valkey-ver", "8.1.0");
  for (const [snapshot, line, document, problem] of [
    [snapshotOf("redis-ver", "7.4.0"), "JSON.DEL k $[*]", "[]"],
    [snapshotOf("redis-ver", "8.0.0"), "JSON.DEL k $[*]", null],
    [valkey, "JSON.CLEAR k $[*]", '[0,"s"]', "were not cleared"],
    [valkey, "JSON.ARRTRIM k $ 0 -1", "[]"],
    [valkey, "JSON.ARRTRIM k $ -1 0", "[1]"],
    [valkey, "JSON.DEL k $.*[?(@==1)]", null, "a filter after a wildcard"],
  ] as const) {
    await ask(node, "FLUSHALL");
    writeFileSync(file, Buffer.concat([snapshot, ...words('JSON.SET k $ [1,"s"]', line).map(encodeCommand)]));
    const { code, output } = await sherd("import", file, "--port", `${port}`);
    expect([code === 0, await ask(node, "JSON.GET k")], output).toEqual([problem === undefined, document]);
    if (problem !== undefined) expect(output).toContain(problem);
  }
});

test("a user who may not run the scripts replays the plain commands, and gets one warning", async () => {
  const { port, node } = await connect();
  const file = join(newDirectory(), "appendonly.aof");
  const lines = words("JSON.SET k $ [1,2,3]", "JSON.DEL k $[0]", "JSON.CLEAR k $[0]");
  writeFileSync(file, Buffer.concat([snapshotOf("valkey-ver", "8.1.0"), ...lines.map(encodeCommand)]));
  for (const [rule, warnings] of [
    ["-@scripting", 1],
    ["-json.type", 1],
    ["-lpush", 0],
  ] as const) {
    await ask(node, "FLUSHALL");
    await ask(node, `ACL SETUSER importer on >secret ~* +@all ${rule}`);
    const { code, output } = await sherd(
      "import",
      file,
      "--port",
      `${port}`,
      "--user",
      "importer",
      "--password",
      "secret",
    );
    expect([code, await ask(node, "JSON.GET k"), output.split("+eval").length - 1], output).toEqual([
      0,
      "[0,3]",
      warnings,
    ]);
  }
});
