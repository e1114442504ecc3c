import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { keepOrCreate } from "./private-files.ts";

test("a key that another run has created meanwhile is not replaced", () => {
  const folder = mkdtempSync(join(tmpdir(), "sherd-private-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "ca.key");
  const racing = (): string => {
    writeFileSync(path, "first");
    return "second";
  };
  expect(() => keepOrCreate(path, racing)).toThrow("EEXIST");
  expect([readFileSync(path, "utf8"), readdirSync(folder)]).toEqual(["first", ["ca.key"]]);
});
