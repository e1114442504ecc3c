import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Command } from "commander";
import { expect, test } from "vitest";
import { commandByName, findSubcommand } from "../core/execution/commands/index.ts";
import { findCommand, loadProgram } from "./program.ts";

const root = fileURLToPath(new URL("../../../..", import.meta.url));

function filesIn(folder: string, ending: string): string[] {
  return readdirSync(`${root}/${folder}`, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(ending) && !/\.test\.ts$|testing\//.test(name))
    .map((name) => `${folder}/${name}`);
}

const textOf = (file: string): string => readFileSync(`${root}/${file}`, "utf8");
const withoutComments = (source: string): string => source.replace(/\/\*.*?\*\/|(?<=^|\s)\/\/[^\n]*/gms, "");
const messages = (): [string, string][] =>
  [...filesIn("packages/server/src", ".ts"), ...filesIn("packages/client/src", ".ts")].map((file) => [
    file,
    withoutComments(textOf(file)),
  ]);

/** Extracts the arguments of `sherd` command lines from inline code and code blocks. */
function linesFor(text: string): string[] {
  const blocks = text.match(/^```.*?^```/gms) ?? [];
  const begins = /(?:^ *(?:\$ )?(?:[A-Z_]+=\S+ )*|&& )(?:npx )?sherd ([^\n|#]+)/gm;
  return [
    // A template literal can begin with a sentence about sherd.
    ...text.matchAll(/`(?:npx )?sherd (?!has |needs |refuses )([^`\n\\]+)/g),
    ...blocks.flatMap((block) => [...block.matchAll(begins)]),
  ].map(([, line]) => line as string);
}

/** Returns the problem with the arguments of a `sherd` command line, if there is one. */
function problemOf(sherd: Command, argv: readonly string[]): string | undefined {
  let command = sherd;
  let at = 0;
  for (; at < argv.length; at += 1) {
    const next = findCommand(command, argv[at] as string);
    if (next === undefined) break;
    command = next;
  }
  // A placeholder such as `sherd ${command}` matches any subcommand.
  if (command === sherd && !/^(-|\$)/.test(argv[0] ?? "")) return `there is no \`sherd ${argv[0]}\``;
  const flags = argv.slice(at).flatMap((word) => /^--[a-z][a-z-]*/.exec(word) ?? []);
  // A hidden --port exists only to be rejected with advice.
  const options = command.options.filter(({ long, hidden }) => !(hidden && long === "--port"));
  const known = ["--help", "--version", ...options.flatMap(({ long }) => long ?? [])];
  const unknown = flags.find((flag) => !known.includes(flag));
  return unknown && `\`sherd ${command.name()}\` has no ${unknown}`;
}

test("messages and the manual mention only existing subcommands and options of sherd", async () => {
  const sherd = await loadProgram();
  const manual = ["README.md", ...filesIn("docs", ".md")].map((file): [string, string] => [file, textOf(file)]);
  const wrong: string[] = [];
  let found = 0;
  for (const [file, text] of [...messages(), ...manual]) {
    for (const line of linesFor(text)) {
      found += 1;
      const problem = problemOf(sherd, line.trim().split(/\s+/));
      if (problem !== undefined) wrong.push(`${file}: ${problem}`);
    }
  }
  expect(wrong).toEqual([]);
  expect(found).toBeGreaterThan(30);
});

test("messages mention only existing subcommands of Redis commands", () => {
  const wrong: string[] = [];
  let found = 0;
  for (const [file, text] of messages()) {
    for (const [both, container, name] of text.matchAll(/\b([A-Z]{3,}) ([A-Z]{3,}(?:-[A-Z]+)*)\b/g)) {
      const spec = commandByName(Buffer.from(container as string));
      if (spec?.subcommands === undefined) continue;
      found += 1;
      if (findSubcommand(spec, Buffer.from(name as string)) === undefined) wrong.push(`${file}: ${both}`);
    }
  }
  expect(wrong).toEqual([]);
  expect(found).toBeGreaterThan(10);
});
