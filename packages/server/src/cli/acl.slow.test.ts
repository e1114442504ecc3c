import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { utf8 } from "../core/base/index.ts";
import { startNode } from "../daemon/compose.ts";
import { freePort, OneNode } from "../daemon/testing/one-node.ts";
import { openConnection } from "../remote/resp.ts";
import { addClient, createSetup, parseHosts } from "../setup/index.ts";
import { register } from "./acl.ts";
import { runCli } from "./testing/run-cli.ts";

async function start() {
  const [one, respPort] = [await OneNode.create(), await freePort()];
  const node = await startNode(one.config({ respPort, httpPort: await freePort() }));
  const directory = mkdtempSync(join(tmpdir(), "sherd-acl-"));
  onTestFinished(async () => {
    await node.close();
    await one.dispose();
    rmSync(directory, { recursive: true });
  });
  await node.ready;
  const file = join(directory, "users.acl");
  const load = (text: string, ...flags: string[]) => {
    writeFileSync(file, text);
    return runCli(register, ["acl", "load", file, "--port", `${respPort}`, ...flags]);
  };
  const connection = await openConnection({ host: "127.0.0.1", port: respPort });
  onTestFinished(() => connection.destroy());
  const users = async () => ((await connection.call(["ACL", "LIST"])) as Uint8Array[]).map((line) => utf8(line));
  return { load, respPort, directory, connection, users };
}

test("acl load creates the new administrator before it takes away its own permissions", async () => {
  const { load } = await start();
  expect(
    await load("user default on nopass ~* +get\nuser root on >secret ~* &* +@all\n", "--passwords", "replace"),
  ).toEqual({
    code: 0,
    out: "Loaded 2 users.\n",
    err: "",
  });
});

test("acl load changes the passwords of an existing user only on request", async () => {
  const { load, connection, users } = await start();
  const app = async () => (await users())[0];
  const [old, one, two] = ["a", "b", "c"].map((digit) => `#${digit.repeat(64)}`);
  await load(`user app on ${one} ${two} ~a +get`, "--passwords", "replace");
  const before = await app();
  for (const passwords of [old, one, `${old} ${one} ${two}`, "nopass", ""]) {
    const refusal = await load(`user other on\nuser app on ${passwords} ~b +get`);
    expect(refusal, passwords).toMatchObject({ code: 2, err: expect.stringContaining("the cluster for app,") });
  }
  expect([await app(), await connection.call(["ACL", "GETUSER", "other"])]).toEqual([before, null]);
  for (const [rules, flags, stored] of [
    [`on ${two} ${one} ~b`, [], `on ${one} ${two} ~b `],
    [`on ${old} ~c`, ["--passwords", "keep"], `on ${one} ${two} ~c `],
    [`on ${old} ~d`, ["--passwords", "replace"], `on ${old} ~d `],
    ["off", [], "off resetchannels"],
  ] as const) {
    expect(await load(`user app ${rules}`, ...flags)).toMatchObject({ code: 0 });
    expect(await app()).toContain(`user app ${stored}`);
  }
  expect(await load(`user app on ${old}`)).toMatchObject({ code: 2 });
});

test("acl load brings back neither the password of a deleted user nor a stamp", async () => {
  const { load, connection, users } = await start();
  const text = `user app on >leaked +get\nuser sherd:setup off #${"a".repeat(64)}`;
  expect(await load(text, "--passwords", "replace")).toMatchObject({ code: 0, out: "Loaded 1 user.\n" });
  await connection.call(["ACL", "DELUSER", "app"]);
  expect(await load(text)).toMatchObject({ code: 2, err: expect.stringContaining("app (new or deleted)") });
  expect(await users()).toHaveLength(1);
  expect(await load(text, "--passwords", "keep")).toMatchObject({ code: 0 });
  expect((await users())[0]).toMatch(/^user app on [^#]*$/);
});

test("acl load creates a new client once, and only from the current setup of this cluster", async () => {
  const { respPort, directory, connection, users } = await start();
  const contextOf = (name: string) => ({ directory: join(directory, name), nowMs: Date.now(), warn() {} });
  const copy = (name: string): void => cpSync(join(directory, "setup"), join(directory, name), { recursive: true });
  const load = (folder: string) =>
    runCli(register, ["acl", "load", join(directory, folder, "user.acl"), "--port", `${respPort}`]);
  const refusal = (words: string) => ({ code: 2, err: expect.stringContaining(words) });
  await createSetup(contextOf("setup"), parseHosts("a=10.0.0.1", ""), { location: "/srv/b", variables: {} });
  await addClient(contextOf("setup"), "billing");
  copy("other");
  const file = { cluster: "e".repeat(40), shards: 2, replicas: 1, nodes: [{ name: "a", host: "127.0.0.1" }] };
  writeFileSync(join(directory, "setup/operator/cluster.json"), JSON.stringify(file));
  copy("earlier");

  expect(await load("other/billing")).toMatchObject(refusal("new or deleted"));
  expect(await load("setup/billing")).toMatchObject({ code: 0, err: "" });
  expect((await users())[0]).toMatch(/^user billing on #/);
  await connection.call(["ACL", "DELUSER", "billing"]);
  await addClient(contextOf("setup"), "billing");
  expect(await load("setup/billing")).toMatchObject(refusal("new or deleted"));
  expect(await load("earlier/billing")).toMatchObject(refusal("earlier is out of date"));
  expect((await users()).join()).not.toContain("billing");
});
