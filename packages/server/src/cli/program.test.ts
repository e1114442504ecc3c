/** Checks the rules that hold for the whole tree of commands. */
import { readFileSync } from "node:fs";
import type { Command } from "commander";
import { expect, onTestFinished, test, vi } from "vitest";
import { cliPage } from "../../../../scripts/generate-docs.mjs";
import { GROUPS } from "../daemon/settings/index.ts";
import { findCommand, loadProgram } from "./program.ts";

/** Lists the commands below `parent` under each of their names, such as `cluster grow`. */
const below = (parent: Command, prefix = ""): [string, Command][] =>
  parent.commands.flatMap((command) =>
    [command.name(), ...command.aliases()].flatMap((name): [string, Command][] => [
      [prefix + name, command],
      ...below(command, `${prefix}${name} `),
    ]),
  );

const program = await loadProgram();
const commands = new Map(below(program));
const textOf = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");
const has = ({ options }: Command, flag: string): boolean => options.some(({ long }) => long === flag);
const namesWhere = (holds: (command: Command) => boolean): string[] =>
  [...commands].flatMap(([name, command]) => (holds(command) ? [name] : [])).sort();

test("every command and flag of the last release still exists, and takes a value if it did", () => {
  const released = [...textOf("testing/released-commands.txt").matchAll(/^([a-z -]+):(.*)$/gm)];
  expect(released.length).toBeGreaterThan(44);
  const missing = released.flatMap(([, name = "", flags = ""]) => {
    const now = commands.get(name)?.options.map((option) => `${option.long}${option.required ? "=" : ""}`);
    if (now === undefined) return [name];
    return (flags.match(/\S+/g) ?? []).filter((flag) => !now.includes(flag)).map((flag) => `${name} ${flag}`);
  });
  expect(missing).toEqual([]);
});

test("every command with connection options has --url", () => {
  const flags = ["--host", "--port", "--http-port", "--user"];
  const withAddress = (command: Command): boolean => flags.some((flag) => has(command, flag));
  // The addresses of these commands are the ones on which servers listen.
  const listening = ["cluster create", "config", "machine", "node", "start"];
  expect(namesWhere((command) => withAddress(command) && !has(command, "--url"))).toEqual(listening);
});

const WITHOUT_JSON = {
  acl: "It only holds subcommands.",
  changes: "It always prints JSON lines.",
  cluster: "It only holds subcommands.",
  completion: "It prints a shell script.",
  init: "Its result is the folders that it writes.",
  machine: "It is a server, and has no report.",
  node: "It is a server, and has no report.",
  permit: "Its exit code is its whole result.",
  plan: "It prints a cluster file, which is always JSON.",
  proxy: "It is a server, and has no report.",
  setup: "It only holds subcommands.",
  start: "It is a server, and has no report.",
};

test("every command has --json, or a reason to lack it", () => {
  expect(namesWhere((command) => !has(command, "--json"))).toEqual(Object.keys(WITHOUT_JSON).sort());
});

test("the help puts every command under a task, and a command's own options before the shared ones", () => {
  const headings = (command: Command | undefined) => command?.helpInformation().match(/^\S.*:$/gm);
  expect(headings(program)).not.toContain("Commands:");
  expect(headings(commands.get("cluster"))).not.toContain("Commands:");
  expect(headings(commands.get("check"))).toEqual(["Options:", "Connection options:"]);
});

test("each name and alias loads its command without the rest of the tree", async () => {
  for (const name of namesWhere(({ parent }) => parent === program)) {
    const part = await loadProgram(name);
    expect(findCommand(part, name), name).toBeDefined();
    // `get`, `put` and `delete` share a file.
    expect(part.commands.length, name).toBeLessThanOrEqual(3);
  }
  expect((await loadProgram("--version")).commands).toEqual([]);
});

test.each([
  ["status --pasword=se'cret", "unknown option '--pasword'"],
  ["start --requirepass=secret", "unknown option '--requirepass'; use --require-pass"],
  ["node --port 1 --requirepass secret", "unknown option '--port'; use --resp-port"],
  ["machine restart a --requirepass=secret", "unknown option '--requirepass'\n"],
  ["--url=redis://:secret@db1 status", "unknown option '--url'"],
  ["get k --port redis://me:se@cret@db1", "argument 'redis://...@db1' is invalid"],
  ["get k --host redis://:secret@127.0.0.1", "--host cannot be a URL with a password. Name the cluster with --url."],
  ["status --host me:secret@127.0.0.1", "--host cannot be"],
  ["import redis://me:secret@127.0.0.1", "an argument cannot be"],
  ["proxy --ca redis://me:secret@127.0.0.1", "--ca cannot be"],
])("the usage error for 'sherd %s' does not repeat the password", async (line, expected) => {
  const stderr = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => stderr.mockRestore());
  await expect((await loadProgram()).parseAsync(line.split(" "), { from: "user" })).rejects.toThrow("error:");
  expect(stderr.mock.calls.join()).toContain(expected);
  expect(stderr.mock.calls.join()).not.toContain("cret");
});

test("`machine restart` gets the host of its --http-port, although the agent also has --host", async () => {
  const part = await loadProgram("machine");
  const restart = new Map(below(part)).get("machine restart")?.action(() => undefined);
  await part.parseAsync("machine restart demo --host db1 --http-port 7081".split(" "), { from: "user" });
  expect(restart?.opts()).toMatchObject({ host: "db1", httpPort: 7081 });
});

test("the reference of the command line is up to date", () => {
  expect(textOf("../../../../docs/run/cli.md"), "stale; run `npm run docs`").toBe(cliPage(program, GROUPS));
});
