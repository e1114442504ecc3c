import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { utf8 } from "../core/base/index.ts";
import { startNode } from "../daemon/compose.ts";
import { freePort, OneNode } from "../daemon/testing/one-node.ts";
import { openConnection } from "../remote/resp.ts";
import { register } from "./acl.ts";
import { runCli } from "./testing/run-cli.ts";

async function start() {
  const [one, respPort] = [await OneNode.create(), await freePort()];
  const node = await startNode(one.config({ respPort }));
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
  return { load, respPort };
}

test("acl load creates the new administrator before it takes away its own permissions", async () => {
  const { load } = await start();
  expect(await load("user default on nopass ~* +get\nuser root on >secret ~* &* +@all\n")).toEqual({
    code: 0,
    out: "Loaded 2 users.\n",
    err: "",
  });
});

test("acl load changes the passwords of an existing user only on request", async () => {
  const { load, respPort } = await start();
  const connection = await openConnection({ host: "127.0.0.1", port: respPort });
  onTestFinished(() => connection.destroy());
  const app = async () => ((await connection.call(["ACL", "LIST"])) as Uint8Array[]).map((line) => utf8(line))[0];
  const [old, one, two] = ["a", "b", "c"].map((digit) => `#${digit.repeat(64)}`);
  await load(`user app on ${one} ${two} ~a +get`);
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
