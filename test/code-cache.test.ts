import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { SHERD_CLI } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";

const CODE_CACHE = fileURLToPath(new URL("../packages/server/bin/code-cache.cjs", import.meta.url));

/** A script for `--require`. At the exit, it prints for each loaded file whether V8 has accepted bytecode for it. */
const WATCHER = `
  const vm = require("node:vm");
  const accepted = [];
  vm.Script = class extends vm.Script {
    constructor(...args) {
      super(...args);
      accepted.push(this.cachedDataRejected === false);
    }
  };
  process.on("exit", () => console.error(JSON.stringify(accepted)));`;

function newPackage() {
  const root = mkdtempSync(join(tmpdir(), "sherd-code-cache-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (path: string, text: string | Buffer): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  write("watcher.cjs", WATCHER);
  const node = (...args: string[]) => {
    const options = { cwd: root, encoding: "utf8" } as const;
    const { stdout, stderr } = spawnSync(process.execPath, ["--require", "./watcher.cjs", ...args], options);
    return { printed: stdout.trim(), accepted: JSON.parse(stderr.trim().split("\n").at(-1) as string) as boolean[] };
  };
  return { root, write, node };
}

test("a file runs from its bytecode only if neither has changed", () => {
  const { root, write, node } = newPackage();
  cpSync(CODE_CACHE, join(root, "bin/code-cache.cjs"));
  write("program/cli/main.cjs", 'console.log(require("../shared/word.cjs").word());');
  write("program/shared/word.cjs", 'exports.word = () => "old";');
  const call = (code: string) => node("--eval", `require("./bin/code-cache.cjs").${code}`);
  const run = () => call('load(require.resolve("./program/cli/main.cjs"))');
  expect(run()).toEqual({ printed: "old", accepted: [false, false] });
  call('fill("program")');
  expect(run()).toEqual({ printed: "old", accepted: [true, true] });

  // V8 would accept the bytecode, because the source has the same length.
  write("program/shared/word.cjs", 'exports.word = () => "new";');
  expect(run()).toEqual({ printed: "new", accepted: [true, false] });

  const [tag] = readdirSync(join(root, "dist/code-cache"));
  for (const name of readdirSync(join(root, `dist/code-cache/${tag}`))) {
    const path = `dist/code-cache/${tag}/${name}`;
    write(path, Buffer.from(readFileSync(join(root, path), "latin1").replace("word", "ward"), "latin1"));
  }
  expect(run()).toEqual({ printed: "new", accepted: [false, false] });
});

test.each(["node", "proxy", "start", "status"])("sherd %s loads all its files from bytecode", (command) => {
  const { accepted } = newPackage().node(SHERD_CLI, command, "--help");
  expect(new Set(accepted)).toEqual(new Set([true]));
});
