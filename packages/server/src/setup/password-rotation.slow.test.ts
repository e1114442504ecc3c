import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parseHosts } from "./hosts.ts";
import { createSetup } from "./operations.ts";
import { handOutPassword, isHandedOut, nextPassword, recordNewPassword } from "./password-rotation.ts";

test("a rotation keeps the password of an interrupted one, but not one that has been handed out", async () => {
  const directory = mkdtempSync(join(tmpdir(), "sherd-rotation-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const context = { directory, nowMs: Date.now(), warn() {} };
  const { setup } = await createSetup(context, parseHosts("a=10.0.0.1", ""), { location: "/srv/b", variables: {} });
  const begin = (): string => {
    recordNewPassword(setup, "app");
    return nextPassword(setup, "app");
  };
  const first = begin();
  expect(begin()).toBe(first);
  handOutPassword(setup, "app");
  expect(begin()).not.toBe(first);
  expect(isHandedOut(setup, "app")).toBe(false);
});
