/** A restore into a cluster that has keys says what it has not restored, and what it overwrites. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SHERD_CLI, SherdProcess } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { ask } from "../harness/contents.ts";
import { newDirectory } from "../harness/directory.ts";
import { writeEveryType } from "../harness/every-type.ts";
import { clusterForFile } from "../harness/file-cluster.ts";
import { dial } from "../harness/users.ts";

const cluster = clusterForFile({ nodes: 1, shards: 2 });
const result = (code: number, text: RegExp) => ({ code, output: expect.stringMatching(text) as string });
const CARTS = Array.from({ length: 30 }, (_, at) => `cart:${at}`);

/** Exports the carts, each with the value "old", and what `prepare` adds. */
async function backedUp(prepare?: (node: Awaited<ReturnType<typeof dial>>) => Promise<unknown>) {
  const [node, directory] = [await dial(cluster(), "node-1"), newDirectory()];
  const [file, port] = [join(directory, "backup.jsonl"), `--port=${cluster().firstNode.respPort}`];
  const run = async (command: string, ...args: string[]) => {
    const child = new SherdProcess([command, file, port, ...args], ["env", "-C", directory]);
    return { code: (await child.exited).code, output: args.includes("--json") ? child.stdout : child.output };
  };
  const setAll = (keys: string[], value: string) => node.call(["MSET", ...keys.flatMap((key) => [key, value])]);
  await setAll(CARTS, "old");
  await prepare?.(node);
  expect(await run("export")).toMatchObject({ code: 0 });
  return { node, directory, file, port, run, setAll };
}

const library = (reply: number): string =>
  `#!lua name=lib\nredis.register_function('f', function() return ${reply} end)`;

test("--skip-existing continues a restore, but fails and names everything that differs", async () => {
  const { node, directory, run, setAll } = await backedUp(async (node) => {
    await writeEveryType(node, 300);
    await node.call(["FUNCTION", "LOAD", library(1)]);
    await ask(node, "FT.CREATE index PREFIX 1 none: SCHEMA t TAG");
  });
  await ask(node, "FLUSHALL");
  expect(await run("restore")).toMatchObject({ code: 0 });
  await ask(node, "DEL cart:0 hash:large");
  expect(await run("restore", "--skip-existing")).toEqual(result(0, /restored 2 keys.*already present/s));

  await setAll(CARTS.slice(0, 12), "new");
  await node.call(["FUNCTION", "LOAD", "REPLACE", library(2)]);
  for (const line of ["FT.DROPINDEX index", "FT.CREATE index PREFIX 1 none: SCHEMA u TAG"]) await ask(node, line);
  const { code, output } = await run("restore", "--skip-existing", "--json");
  const { problems, differing } = JSON.parse(output) as { problems: string[]; differing: { file: string } };
  expect([code, problems]).toEqual([1, ["keys-differ", "functions-differ", "indexes-differ"]]);
  expect(
    readFileSync(differing.file, "utf8")
      .match(/cart:\d+/g)
      ?.sort(),
  ).toEqual(CARTS.slice(0, 12).sort());
  expect(await run("import", "--skip-existing")).toEqual(result(0, /--skip-existing accepts: 12 keys: "cart:/));

  await setAll(["cart:20"], "new");
  writeFileSync(join(directory, "keys.txt"), "cart:20\r\ncart:21\r\ntypo\r\n");
  expect(await run("restore", "--keys-from=keys.txt")).toEqual(
    result(1, /conflicts.*: 1 key: "cart:20"\n.*queues-and-counters.*not in this backup: 1 key: "typo"/s),
  );
  expect(await run("restore", "--keys-from", differing.file, "--replace")).toEqual(
    result(0, /will overwrite .* 12 keys: .*--undo.*restored 12 keys/s),
  );
  expect(await ask(node, "MGET cart:0 cart:11 cart:20")).toEqual(["old", "old", "new"]);
  expect(await run("restore", "--keys-from=keys.txt", "--match=[ct]*[1o]")).toEqual(result(1, /1 key: "typo"/));
});

test("--into-database needs an empty database, and leaves the original one alone", async () => {
  const { node, run, setAll } = await backedUp((node) => ask(node, "EXPIREAT cart:12 4000000000"));
  await setAll(["cart:1"], "new");
  const aside = ["--match=cart:1*", "--database=0", "--into-database=3"];
  expect(await run("restore", ...aside)).toEqual(result(0, /restored 11 keys/));
  expect(await run("restore", ...aside)).toEqual(result(2, /has keys in database 3/));
  const replies = await Promise.all(["GET cart:1", "SELECT 3", "GET cart:1"].map((line) => ask(node, line)));
  expect(replies).toEqual(["new", "OK", "old"]);

  await setAll(["cart:11"], "new");
  await ask(node, "EXPIREAT cart:12 4000000002");
  expect(await run("restore", ...aside, "--replace")).toEqual(
    result(0, /will overwrite .* 2 keys: "cart:1[12]" in database 3, "cart:1[12]" in database 3\n/),
  );
});

// The options of `script` are those of util-linux.
test.runIf(process.platform === "linux").each([
  ["no\n", 2, ["new", null]],
  ["\u0003", 2, ["new", null]],
  ["replace\n", 0, ["old", "old"]],
])("on a terminal, --replace asks before it writes anything: %j", async (answer, code, values) => {
  const { node, file, port, setAll } = await backedUp();
  await setAll(["cart:0"], "new");
  await ask(node, "DEL cart:1");
  const command = `exec "${process.execPath}" "${SHERD_CLI}" restore "${file}" ${port} --replace`;
  const child = spawn("script", ["--quiet", "--return", "--command", command, "/dev/null"], {
    env: { PATH: process.env["PATH"] },
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  let output = "";
  child.stdout.on("data", (chunk: Buffer) => (output += chunk.toString()));
  await expect.poll(() => output, { timeout: 60_000 }).toMatch(/ 1 key: "cart:0".*Type "replace"/s);
  child.stdin.write(answer);
  expect((await once(child, "exit"))[0], output).toBe(code);
  expect(await ask(node, "MGET cart:0 cart:1")).toEqual(values);
});
