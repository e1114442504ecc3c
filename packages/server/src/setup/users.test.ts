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

test.for([
  [undefined, true],
  [0, true],
  [14, false],
] as const)(
  "whether a client of database %s may change the functions that all clients share: %s",
  ([database, may]) => {
    const name = "billing";
    const { commands } = parseUser({
      name,
      rules: aclLine(name, "password", database).slice(`user ${name} `.length, -1),
    });
    const allowed = [...commands].map((command) => command.name);
    expect(["function|load", "function|delete", "fcall"].map((one) => allowed.includes(one))).toEqual([may, may, true]);
  },
);
