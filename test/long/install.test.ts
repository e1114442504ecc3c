/** npm installs sherd from its tarball, and the one package contains everything. Both packages work with tsc and Jest (needs npm). */

import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { newDirectory } from "../harness/directory.ts";
import { NO_REGISTRY, run } from "../harness/external-programs.ts";
import { installAndUse, TIMEOUT } from "../harness/install.ts";
import { testRecipe } from "../harness/test-recipe.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

const COMPILERS = ["typescript-5@npm:typescript@5.9.3", "typescript@7.0.2"];
const TOOLS = [...COMPILERS, "@types/node@20.19.43", "jest@30.5.2", "ioredis@6.0.0"];

const BOTH_BUILDS = `
  const assert = require("node:assert");
  for (const name of ["sherd", "sherd/client", "@sherd/client", "@sherd/client/protocol"]) import(name).then((esm) => {
    const cjs = require(name);
    assert.deepEqual(Object.keys(cjs).sort(), Object.keys(esm));
    const type = name === "sherd" ? "SherdError" : "RespError";
    assert(new cjs[type]("") instanceof esm[type] && new esm[type]("") instanceof cjs[type]);
    assert(!(new cjs[type]("") instanceof class extends esm[type] {}) && !(null instanceof esm[type]));
  });`;

async function pack(folder: string): Promise<string> {
  const directory = newDirectory();
  // Skip the `prepare` script, because the package is already built.
  const args = ["pack", "--silent", "--ignore-scripts", "--pack-destination", directory];
  const packed = await run("npm", args, { cwd: join(root, folder) });
  expect(packed).toMatchObject({ code: 0 });
  return join(directory, packed.output.trim());
}

test("from a tarball, no package's scripts are needed", TIMEOUT, async ({ skip }) => {
  const why = await installAndUse(await pack("."), ["--ignore-scripts"]);
  if (why !== undefined) skip(why);
});

test(
  "a program compiles to both kinds of module, and runs with Node and Jest's defaults",
  TIMEOUT,
  async ({ skip }) => {
    const cwd = newDirectory();
    writeFileSync(join(cwd, "package.json"), '{ "private": true }');
    const tarballs = [await pack("."), await pack("packages/client")];
    const flags = ["--no-audit", "--no-fund", "--prefer-offline", "--ignore-scripts"];
    const installed = await run("npm", ["install", ...flags, ...tarballs, ...TOOLS], { cwd });
    if (installed.code !== 0 && NO_REGISTRY.test(installed.output)) skip("not run: npm reaches no registry here");
    expect(installed, installed.output).toMatchObject({ code: 0 });
    const node = async (...args: string[]): Promise<void> => {
      const { code, output } = await run(execPath, args, { cwd });
      expect(code, `${args.join(" ")}\n${output}`).toBe(0);
    };
    for (const name of ["program.ts", "program.mts"])
      copyFileSync(join(root, "test/compat/consumer/program.ts.txt"), join(cwd, name));
    // This library has no disposable types, and the packages' declarations are checked too.
    const options = ["--strict", "--esModuleInterop", "--target", "es2022", "--lib", "es2022", "--types", "node"];
    await node("node_modules/typescript/bin/tsc", ...options, "--module", "node16", "program.ts", "program.mts");
    await node("node_modules/typescript-5/bin/tsc", ...options, "--module", "commonjs", "program.ts");
    await node("--eval", 'import("./program.mjs").then(({ main }) => main())');
    await node("--eval", BOTH_BUILDS);
    writeFileSync(join(cwd, "program.test.js"), 'test("sherd", require("./program.js").main, 60_000);');
    writeFileSync(join(cwd, "recipe.test.js"), testRecipe("jest"));
    await node("node_modules/jest/bin/jest.js");
  },
);
