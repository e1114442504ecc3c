import { mkdirSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { userPath } from "./user-path.ts";

function directory(): string {
  const made = realpathSync(mkdtempSync(join(tmpdir(), "sherd-")));
  onTestFinished(() => rmSync(made, { recursive: true }));
  return made;
}

test("~ is the home directory, surrounding whitespace is trimmed, and the rest is unchanged", () => {
  const from = directory();
  const home = homedir();
  expect(userPath("~/no-such/sherd", from)).toBe(join(home, "no-such/sherd"));
  expect(userPath("~", from)).toBe(home);
  expect(userPath(" ~/no-such/sherd\r")).toBe(join(home, "no-such/sherd"));
  expect(userPath("data\r", from)).toBe(join(from, "data"));
  expect(userPath("~other/data", from)).toBe(join(from, "~other/data"));
  expect(userPath("./no-such/data")).toBe("./no-such/data");
  expect(userPath("/no-such/data", from)).toBe("/no-such/data");
});

test("an existing file with the literal name takes precedence", () => {
  const from = directory();
  mkdirSync(join(from, "~", "data"), { recursive: true });
  mkdirSync(join(from, "data "));
  expect(userPath("~/data", from)).toBe(join(from, "~/data"));
  expect(userPath("data ", from)).toBe(join(from, "data "));
});
