import { mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { sherd } from "@sherd/testkit";
import { expect, test } from "vitest";
import { TestArchive } from "../harness/archive.ts";
import { TestCluster } from "../harness/cluster.ts";
import { ask, contentsOf } from "../harness/contents.ts";
import { newDirectory } from "../harness/directory.ts";
import { dial } from "../harness/users.ts";

const result = (code: number, text: string) => ({ code, output: expect.stringContaining(text) as string });
const segmentsIn = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".segment"))
    .sort();

test("an archive undoes a FLUSHALL, brings back some keys, and names a missing segment", async () => {
  const [cluster, directory] = [await TestCluster.start({ nodes: 1, shards: 3 }), newDirectory()];
  const [node, archive] = [await dial(cluster, "node-1"), new TestArchive(cluster, directory)];
  const port = cluster.firstNode.respPort;
  const at = ["--port", `${port}`];
  await ask(node, "MSET a 1 b 1 c 1");

  // The permissions that the manual lists are enough.
  const manual = readFileSync(new URL("../../docs/run/access-control.md", import.meta.url), "utf8");
  const rules = /^redis-cli acl setuser (.*\+sherd\.archive.*)/m.exec(manual)?.[1]?.match(/[^\s'\\]+/g) ?? [];
  await ask(node, `ACL SETUSER ${rules.join(" ")}`);
  const follow = () => archive.follow("--users", "--user", "backup", "--password", "secret");
  const killed = follow();
  const earlier = new Date(await archive.caughtUp()).toISOString();
  await killed.signal("SIGKILL");
  for (const line of ["MSET a 2 b 2 c 2", "HSET hash field value", "RPUSH list x y"]) await ask(node, line);
  const before = await contentsOf(port);
  const expiryMs = Date.now() + 6_000;
  await Promise.all([`SET brief x PXAT ${expiryMs}`, "FLUSHALL", "SET later x"].map((line) => ask(node, line)));
  const archiver = follow();
  await archive.caughtUp();
  expect(await archiver.signal("SIGTERM")).toEqual({ code: 0, signal: null });

  const undo = ["--before", await archive.idOfFlush(), ...at];
  expect(await archive.restore("--list", "--json")).toContain(`"id": "${undo[1]}"`);
  expect(await archive.run("restore", ...undo)).toEqual(result(2, "SHERD_TARGET_NOT_EMPTY"));
  await ask(node, "DEL later");
  await expect.poll(() => Date.now()).toBeGreaterThan(expiryMs);
  expect(await archive.restore(...undo)).toContain('expired since then: 1 key (not restored): "brief"');
  expect(await contentsOf(port)).toEqual(before);

  await ask(node, "DEL a c");
  const some = await archive.run("restore", "--at", earlier, "--match", "[ab]", ...at);
  expect(some).toEqual(result(1, 'different value or TTL: 1 key: "b"'));
  expect(await ask(node, "MGET a b c")).toEqual(["1", "2", null]);

  expect(await archive.run("backup", "--verify")).toEqual(result(0, "verified"));
  const lost = segmentsIn(directory).at(-2) as string;
  rmSync(join(directory, lost));
  expect(await archive.run("backup", "--verify")).toEqual(result(1, lost));
  expect(await archive.run("restore", "--output", "-")).toEqual(result(2, lost));

  const repairer = archive.follow("--new-base");
  await expect.poll(() => repairer.output).toMatch(/completed a base of [1-9]/);
  expect(await archive.restore("--output", "-")).toContain('{"key":"a","value":"1"');

  await ask(node, "SET last x");
  await archive.caughtUp();
  await repairer.signal("SIGTERM");
  expect(await archive.restore("--output", "-")).not.toContain("warning");
  const last = segmentsIn(directory).at(-1) as string;
  writeFileSync(join(directory, last), "");
  const { output: refusal } = await archive.run("restore", "--output", "-");
  expect(refusal).toContain(`${last} is missing or corrupt`);
  expect(refusal).toContain("Nothing was restored");
});

test("dated backups and single files are restored", async () => {
  const [cluster, directory] = [await TestCluster.start({ nodes: 1, shards: 1 }), newDirectory()];
  const [node, file] = [await dial(cluster, "node-1"), join(newDirectory(), "some.jsonl.gz")];
  const at = ["--port", `${cluster.firstNode.respPort}`];
  for (const line of ["SET a 0", "SELECT 1", "MSET a 1 b 1"]) await ask(node, line);
  expect(await sherd("backup", directory, ...at)).toEqual(result(0, "verified"));
  await ask(node, "FLUSHDB");
  expect(await sherd("restore", directory, "--settings", ...at)).toEqual(result(2, "has no settings"));
  expect(await sherd("restore", directory, "--match", "a", "--output", file)).toEqual(result(0, "restored 2 keys"));
  expect(await sherd("restore", directory, "--output", file)).toEqual({
    code: 2,
    output: expect.stringMatching(/exists.*--replace to overwrite the file\.\n$/s) as string,
  });
  expect(await sherd("restore", file, "--database", "1", ...at)).toEqual(result(0, "restored 1 key"));
  expect(await ask(node, "MGET a b")).toEqual(["1", null]);

  const bytes = readFileSync(file);
  const { output } = await sherd("restore", directory, "--match", "typo", "--output", file, "--replace");
  expect(readFileSync(/is kept as (.+)\.$/m.exec(output)?.[1] ?? file)).toEqual(bytes);
  expect(output).toContain(" 0 keys/s");
  expect(await sherd("restore", directory, "--match", "typo", ...at)).toEqual(result(1, " 0 keys/s"));
  expect(await sherd("restore", directory, "--list")).toEqual(result(0, "not checked for damage"));

  // Not even root can read a link to itself.
  symlinkSync("archive", join(directory, "archive"));
  expect(await sherd("backup", directory, "--verify")).toEqual(result(0, "only the dated backups were checked"));
  mkdirSync(join(directory, ".sherd-unfinished"));
  expect(await sherd("backup", directory, "--verify")).toEqual(result(2, "verified"));
});

test("a restored file has the header of an export, and a stopped destination shows until it is forgotten", async () => {
  const [cluster, file] = [await TestCluster.start({ nodes: 1, shards: 1 }), join(newDirectory(), "keys.jsonl")];
  const [node, archive] = [await dial(cluster, "node-1"), new TestArchive(cluster, newDirectory())];
  await ask(node, "SHERD.EXPIRY SUSPEND");
  archive.follow();
  await archive.caughtUp();

  await sherd("export", file, "--port", `${cluster.firstNode.respPort}`);
  const marks = readFileSync(file, "utf8").match(/"cluster":"\w+"|"expirySuspended":\[.*?\]|"snapshotAt"/g) ?? [];
  expect(marks).toHaveLength(3);
  for (const restored of [await archive.run("restore", "--output", "-"), await sherd("restore", file, "--output", "-")])
    for (const text of [...marks, "The backup has no keys"]) expect(restored).toEqual(result(1, text));

  await ask(node, "SHERD.ARCHIVE LEASE stopped 1000");
  expect(await archive.restorableToMs()).toBe(1_000);
  await ask(node, "SHERD.ARCHIVE FORGET");
  await archive.caughtUp();
});

test("after the loss of all nodes, a new cluster gets the keys, the users and the settings", async () => {
  const [lost, directory] = [await TestCluster.start({ nodes: 1, shards: 1 }), newDirectory()];
  const [old, archive] = [await dial(lost, "node-1"), new TestArchive(lost, directory)];
  lost.writeFile({ ...lost.file, begun: true });
  await Promise.all(Array.from({ length: 2_000 }, (_, at) => ask(old, `SET k${at} ${"v".repeat(1_000)}`)));
  // The data is above this ceiling, and these users cannot set it.
  await ask(old, "CONFIG SET max-data-size 1000 ordered-pipelines slot atomic-multi-key-commands no");
  await ask(old, "ACL SETUSER default -config|set");
  const archiver = archive.follow("--users");
  await archive.caughtUp();
  await Promise.all([archiver.signal("SIGKILL"), lost.killAll()]);
  rmSync(lost.data, { recursive: true });
  lost.spawn("node-1");
  await expect.poll(() => lost.log("node-1"), { timeout: 60_000 }).toMatch(/has no permit.*restore a backup/);
  await lost.killAll();

  const cluster = await TestCluster.start({ nodes: 1, shards: 2 });
  const [node, at] = [await dial(cluster, "node-1"), ["--port", `${cluster.firstNode.respPort}`]];
  const tooEarly = new TestArchive(cluster, directory).follow();
  await expect.poll(() => tooEarly.output, { timeout: 90_000 }).toContain("completed a base");
  await tooEarly.signal("SIGTERM");
  expect(await archive.run("restore", ...at)).toEqual(result(1, "To restore it, pass --timeline 1."));

  const restore = (...args: string[]) => archive.run("restore", "--timeline", "1", ...at, ...args);
  expect(await restore()).toEqual(
    result(0, "--settings restores: atomic-multi-key-commands no, ordered-pipelines slot"),
  );
  expect(await ask(node, "CONFIG GET atomic-*")).toEqual(["atomic-multi-key-commands", "yes"]);
  // The lost cluster has never set this.
  await ask(node, "CONFIG SET read-leases yes");
  await ask(node, "FLUSHALL");
  await ask(node, "ACL SETUSER weak on >secret ~* +@all -config|set");
  expect(await restore("--settings", "--user", "weak", "--password", "secret")).toEqual(result(2, "No key was"));
  expect(await restore("--settings", "--users")).toEqual(result(0, "set max-data-size 1000\n"));
  expect(await ask(node, "DBSIZE")).toBe(2_000);
  expect(await ask(node, "CONFIG GET atomic-* max-data-size ordered-*")).toEqual(
    "atomic-multi-key-commands no max-data-size 1000 ordered-pipelines slot".split(" "),
  );
  expect(await ask(node, "CONFIG GET read-leases")).toEqual(["read-leases", "yes"]);
  expect(await ask(node, "ACL LIST")).toContainEqual(expect.stringMatching(/^user default .*-config\|set/));
});

test("--settings gives all nodes the parameters that CONFIG SET has stored", async () => {
  const source = await TestCluster.start({ nodes: 1, preset: "redis" });
  const [old, archive] = [await dial(source, "node-1"), new TestArchive(source, newDirectory())];
  await ask(old, "CONFIG SET timeout 600 slowlog-max-len 7");
  await ask(old, "SET key value");
  archive.follow();
  await archive.caughtUp();

  const cluster = await TestCluster.start({ preset: "redis" });
  const restore = (port: number, ...args: string[]) =>
    archive.run("restore", "--port", `${port}`, "--replace", ...args);
  const { respPort, clusterPort } = cluster.firstNode;
  expect(await restore(respPort)).toEqual(result(0, "--settings restores: timeout 600, slowlog-max-len 7"));
  expect(await restore(clusterPort, "--settings")).toEqual(result(2, "changes only one node"));
  expect(await restore(respPort, "--settings")).toEqual(result(0, "set timeout 600, slowlog-max-len 7"));
  for (const name of cluster.names) {
    const node = await dial(cluster, name);
    await expect.poll(() => ask(node, "CONFIG GET timeout")).toEqual(["timeout", "600"]);
  }
});

test("after a recovery, the commands name the older timeline, which has the lost write", async () => {
  const cluster = await TestCluster.start({ shards: 1 });
  const [node, archive] = [await dial(cluster, "node-1"), new TestArchive(cluster, newDirectory())];
  const { httpPort, respPort } = cluster.node("node-3");
  archive.follow();
  await archive.caughtUp();
  await cluster.terminate("node-3");
  await expect.poll(() => ask(node, "SET lost x")).toBe("OK");
  await archive.caughtUp();
  await cluster.killAll();
  cluster.spawn("node-3");
  await expect.poll(() => fetch(`http://127.0.0.1:${httpPort}/status`)).toBeDefined();
  const recovered = await sherd("cluster", "recover", "--lost=node-1,node-2", "--yes", `--http-port=${httpPort}`);
  expect(recovered.output).toMatch(/older timeline.*is recovered.*older timeline/s);

  const note = /Timeline 1 ends at \S+, and may have writes that the recovery has lost/;
  await expect.poll(() => archive.restore("--list"), { timeout: 90_000, interval: 1_000 }).toMatch(note);
  expect((await archive.run("restore", "--output", "-")).output).toMatch(note);
  const survivor = await dial(cluster, "node-3");
  expect(await ask(survivor, "GET lost")).toBeNull();
  expect(await archive.restore("--timeline=1", "--match=*", `--port=${respPort}`)).not.toMatch(note);
  expect(await ask(survivor, "GET lost")).toBe("x");
});
