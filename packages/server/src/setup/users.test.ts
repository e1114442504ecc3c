import { expect, test } from "vitest";
import { utf8Bytes } from "../core/base/index.ts";
import { parseUser } from "../core/execution/acl/index.ts";
import { type CommandSpec, commandByName } from "../core/execution/commands/index.ts";
import { aclLine } from "./users.ts";

test.for([
  ["app", ["get", "set", "flushdb"], ["flushall", "swapdb", "migrate", "sync", "monitor"]],
  ["backup", ["ping"], ["set", "flushdb", "monitor"]],
  ["proxy", [], ["get", "set", "info"]],
] as const)("the user %s may run %j, but not %j", ([name, allowed, denied]) => {
  const { commands } = parseUser({ name, rules: aclLine(name, "password").slice(`user ${name} `.length, -1) });
  const mayRun = (command: string): boolean => commands.has(commandByName(utf8Bytes(command)) as CommandSpec);
  expect([...allowed, ...denied].filter(mayRun)).toEqual(allowed);
});
