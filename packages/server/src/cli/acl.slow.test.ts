import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startNode } from "../daemon/compose.ts";
import { freePort, OneNode } from "../daemon/testing/one-node.ts";
import { register } from "./acl.ts";
import { runCli } from "./testing/run-cli.ts";

test("acl load creates the new administrator before it takes away its own permissions", async () => {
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
  writeFileSync(file, "user default on nopass ~* +get\nuser root on >secret ~* &* +@all\n");
  expect(await runCli(register, ["acl", "load", file, "--port", `${respPort}`])).toEqual({
    code: 0,
    out: "Loaded 2 users.\n",
    err: "",
  });
});
