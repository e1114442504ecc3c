/** Presses Tab in real shells. A shell that is not installed is skipped. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";

const SHERD = fileURLToPath(new URL("../../packages/server/bin/sherd.cjs", import.meta.url));

const SHELLS = [
  { name: "bash", flags: "--norc", setup: "source <(sherd completion bash)" },
  { name: "zsh", flags: "-f", setup: "bindkey -e; autoload compinit; compinit -uD; source <(sherd completion zsh)" },
  { name: "fish", flags: "--no-config", setup: "sherd completion fish | source" },
];

/** The text before the Tab, and the last word after it. */
const CASES = [
  ["cluster reb", "rebalance"],
  ["get --prot", "--protocol"],
  ["get --protocol=g", "--protocol=grpc"],
  ["acl load --url redis://127.0.0.1:1 two", "two words.acl"],
  ["get --ca=two", "--ca=two words.acl"],
  ["acl rescue node", "node-1"],
  ["get two", "two"],
];

function makeHome(): string {
  const home = mkdtempSync(join(tmpdir(), "sherd-completion-"));
  onTestFinished(() => rmSync(home, { recursive: true }));
  for (const name of ["bin", "node-1"]) mkdirSync(join(home, name));
  for (const name of ["two words.acl", "node.log"]) writeFileSync(join(home, name), "");
  symlinkSync(SHERD, join(home, "bin", "sherd"));
  return home;
}

test.for(SHELLS)("$name completes commands, options, choices and paths", async ({ name, flags, setup }, { skip }) => {
  // `script` of util-linux gives the shell a terminal.
  for (const program of ["script", name])
    skip(spawnSync(program, ["--version"]).status !== 0, `${program} is not installed`);
  const home = makeHome();
  const shell = spawn("script", ["-qc", `exec ${name} ${flags} -i`, "/dev/null"], {
    cwd: home,
    env: { HOME: home, TERM: "dumb", PATH: `${join(home, "bin")}:${process.env["PATH"]}` },
    stdio: ["pipe", "ignore", "inherit"],
  });
  const closed = once(shell, "close");
  onTestFinished(async () => {
    shell.kill("SIGKILL");
    await closed;
  });
  // Ctrl-A and Ctrl-E move to the ends of the line, to turn it into a command that prints its words.
  const lines = CASES.map(([typed], at) => `sherd ${typed}\t\x01printf '%s\\n' \x05 > ${at}.txt`);
  shell.stdin.write(`${[setup, ...lines, "exit"].join("\n")}\n`);
  await closed;
  // Shells differ in whether a directory keeps its slash.
  const lastWord = (at: number) => /([^\n/]*)\/?\n$/.exec(readFileSync(join(home, `${at}.txt`), "utf8"))?.[1];
  expect(CASES.map(([typed], at) => [typed, lastWord(at)])).toEqual(CASES);
});
