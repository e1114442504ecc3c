/** The frameworks in docs/use/frameworks.md work with the preset (needs PyPI and npm). */
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { NO_PYPI, NO_REGISTRY, pythonMissing, run } from "../harness/external-programs.ts";

const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const PAGE = here("../../docs/use/frameworks.md");
const TIMEOUT = { timeout: 480_000 };

function directory(): string {
  const made = mkdtempSync(join(tmpdir(), "sherd-frameworks-"));
  onTestFinished(() => rmSync(made, { recursive: true, force: true }));
  return made;
}

async function place(): Promise<{ host: string; respPort: string; clusterPort: string }> {
  const { file } = await TestCluster.start({ shards: 5, preset: "redis" });
  const [node] = file.nodes;
  if (node === undefined) throw new Error("three nodes were asked for");
  return { host: node.host, respPort: `${node.respPort}`, clusterPort: `${node.clusterPort}` };
}

test("Django's cache and sessions", TIMEOUT, async ({ skip }) => {
  const why = await pythonMissing();
  if (why !== undefined) skip(`not run: there is no ${why}`);
  const venv = directory();
  expect(await run("python3", ["-m", "venv", venv])).toMatchObject({ code: 0 });
  const requirements = here("../compat/python/requirements-frameworks.txt");
  const installed = await run(join(venv, "bin", "pip"), ["install", "--quiet", "-r", requirements]);
  if (installed.code !== 0 && NO_PYPI.test(installed.output)) skip("not run: they cannot be had from PyPI here");
  expect(installed, installed.output).toMatchObject({ code: 0 });
  const { host, respPort } = await place();
  const ended = await run(join(venv, "bin", "python"), [here("../compat/python/frameworks.py"), PAGE, host, respPort]);
  expect(ended, ended.output).toMatchObject({ code: 0 });
});

test("connect-redis with a cluster client", TIMEOUT, async ({ skip }) => {
  const cwd = directory();
  for (const name of ["package.json", "frameworks.mjs"]) copyFileSync(here(`../compat/node/${name}`), join(cwd, name));
  const installed = await run("npm", ["install", "--no-audit", "--no-fund", "--prefer-offline"], { cwd });
  if (installed.code !== 0 && NO_REGISTRY.test(installed.output)) skip("not run: npm reaches no registry here");
  expect(installed, installed.output).toMatchObject({ code: 0 });
  const { host, respPort, clusterPort } = await place();
  const ended = await run(execPath, ["frameworks.mjs", PAGE, host, respPort, clusterPort], { cwd });
  expect(ended, ended.output).toMatchObject({ code: 0, output: "all ok\n" });
});
