import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { newDirectory } from "./harness/directory.ts";

const textOf = (path: string): string => readFileSync(new URL(`../${path}`, import.meta.url), "utf8");

/** Copies `.ci` into a checkout whose programs only record their calls. A call fails if it contains `failing`. */
function fakeCheckout(failing = "nothing") {
  const root = newDirectory();
  cpSync(new URL("../.ci", import.meta.url), join(root, ".ci"), { recursive: true });
  const program = (path: string, script: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  };
  const record = `echo "$(node --version) $*" >> calls
    case "$*" in *${failing}*) exit 1 ;; test | vitest*) echo "2 passed, 0 failed" ;; esac`;
  const node = (major: number): string => `case $1 in --version) echo v${major}.0 ;; -e) ;; *) ${record} ;; esac`;
  for (const major of [20, 26]) program(`node_modules/.cache/node-${major}/node`, node(major));
  program("bin/node", node(22));
  program("bin/npm", record);
  program("bin/npx", record);
  program("bin/micromamba", "exit 1");
  program(".ci/install-redis", "");
  program(".ci/install-programs", "");
  program(".ci/install-go", "");
  program(".ci/install-helm", "");
  program(".ci/build-site", "");
  const run = (...parts: string[]) => {
    writeFileSync(join(root, "calls"), "");
    const env = { PATH: `${root}/bin:${process.env["PATH"]}` };
    const { status, stdout, stderr } = spawnSync("bash", [".ci/run", ...parts], { cwd: root, env, encoding: "utf8" });
    const calls = readFileSync(join(root, "calls"), "utf8").split("\n").slice(0, -1);
    return { status, stderr, calls, lastLine: stdout.split("\n").at(-2) };
  };
  return { root, run };
}

test("npm test runs on Node 20, and all else on the version of the image", () => {
  const shipped = /FROM node:(\d+)/.exec(textOf("deploy/Dockerfile"))?.[1];
  const { status, calls, lastLine } = fakeCheckout().run();
  expect(calls.filter((call) => !call.startsWith(`v${shipped}.`))).toEqual(["v20.0 test"]);
  const testRuns = calls.filter((call) => /^\S+ (vi)?test/.test(call)).length;
  expect([status, lastLine]).toEqual([0, `${2 * testRuns} passed, 0 failed`]);
  expect(textOf(".github/workflows/soak.yml")).toContain(`image: node:${shipped}-`);
});

test("the jobs of the workflow together run every step once", () => {
  const { run } = fakeCheckout();
  const { jobs } = parse(textOf(".github/workflows/ci.yml")) as {
    jobs: { ci: { strategy: { matrix: { part: string[] } } } };
  };
  expect(jobs.ci.strategy.matrix.part.flatMap((part) => run(part).calls).sort()).toEqual(run().calls.sort());
});

test.each(["lint", "--seed", "slow-e2e"])("a failure of the step with %s fails the run", (failing) => {
  expect(fakeCheckout(failing).run()).toMatchObject({ status: 1, lastLine: expect.stringMatching(/, 1 failed$/) });
});

test("nothing runs if a part is unknown or a version of Node is missing", () => {
  const { root, run } = fakeCheckout();
  expect(run("test", "slow")).toMatchObject({ status: 2, calls: [], stderr: expect.stringContaining('named "slow"') });
  rmSync(join(root, "node_modules/.cache/node-26/node"));
  expect(run()).toMatchObject({ status: 1, calls: [], stderr: expect.stringContaining("Node 26 could not") });
});
