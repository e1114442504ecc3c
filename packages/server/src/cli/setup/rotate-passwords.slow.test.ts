import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { changeRules } from "../../core/execution/acl/index.ts";
import * as folders from "../../setup/index.ts";
import { passwordsIn } from "../admin/passwords.ts";
import { beginRotation, finishRotation } from "./rotate-passwords.ts";
import { type Change, type OpenSetup, setupPlace } from "./step.ts";

test("the old password works until the finish, and is removed before its connections are closed", async () => {
  const directory = mkdtempSync(join(tmpdir(), "sherd-rotation-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const context = { directory, nowMs: Date.now(), warn() {} };
  const backup = { location: "/srv/b", variables: {} };
  const { setup } = await folders.createSetup(context, folders.parseHosts("a=10.0.0.1", ""), backup);
  const hash = (): string => folders.hashOf(folders.passwordOf(setup, "app"));
  const old = hash();
  let rules = `on #${old}`;
  const list = (): Buffer[] => [Buffer.from(`user app ${rules}`)];
  const accepted = (): string[] | undefined => passwordsIn(list()).get("app")?.toSorted();
  const acceptedAtKill: unknown[] = [];
  const call = async (_: unknown, [, subcommand, , ...modifiers]: readonly string[]) => {
    if (subcommand === "SETUSER") ({ rules } = changeRules(rules, modifiers) as { rules: string });
    if (subcommand === "KILL") acceptedAtKill.push(accepted());
    return { reply: subcommand === "LIST" ? list() : 1 };
  };
  const connected = { client: { call }, status: { nodes: [{ name: "a" }], groups: [] } };
  const open = { ...setupPlace({ directory }), setup, ...connected } as unknown as OpenSetup;
  const run = async (change: Change) => {
    await change.record();
    await change.apply(setup);
    return change.report(setup);
  };
  await run(await beginRotation(open, ["app"]));
  expect(accepted()).toEqual([old, hash()].toSorted());
  expect(await run(await finishRotation(open, ["app"], 0))).toMatchObject({ ok: true });
  expect(acceptedAtKill).toEqual([[hash()]]);
  expect(folders.isRotating(setup, "app")).toBe(false);
});
