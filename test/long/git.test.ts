/** The host's npm and npm 12 install sherd from the git repository, with the manual's flags (needs npm, and Node 26 for npm 12). */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { newDirectory } from "../harness/directory.ts";
import { NO_REGISTRY, run } from "../harness/external-programs.ts";
import { installAndUse, TIMEOUT } from "../harness/install.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const URL_OF_ROOT = `git+file://${root}`;

function manualFlags(): string[] {
  const manual = readFileSync(join(root, "docs/guide/install.md"), "utf8");
  const flags = /`npm install ([^`]+) git\+file:/.exec(manual)?.[1];
  if (flags === undefined) throw new Error("The manual has no command with flags that installs from a git URL.");
  return flags.split(" ");
}

test("the host's npm installs sherd from the repository, and builds the last commit", TIMEOUT, async ({ skip }) => {
  const why = await installAndUse(URL_OF_ROOT, manualFlags());
  if (why !== undefined) skip(why);
});

test("npm 12, which restricts git dependencies and their scripts, does so too", TIMEOUT, async ({ skip }) => {
  if (Number.parseInt(process.versions.node, 10) < 26) skip("not run: this test of npm 12 needs Node 26");
  const prefix = newDirectory();
  const got = await run("npm", ["install", "--no-audit", "--no-fund", "--prefix", prefix, "npm@12.2.3"]);
  if (got.code !== 0 && NO_REGISTRY.test(got.output)) skip("not run: npm reaches no registry here");
  expect(got, got.output).toMatchObject({ code: 0 });
  const why = await installAndUse(URL_OF_ROOT, manualFlags(), join(prefix, "node_modules/.bin/npm"));
  if (why !== undefined) skip(why);
});
