import { spawnSync } from "node:child_process";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { newDirectory } from "./harness/directory.ts";

const pathOf = (path: string): string => fileURLToPath(new URL(`../${path}`, import.meta.url));

const CHILD_CPU_MS = 300;
const RAW_OUTPUT = ["from the stream", "from a thread", "from a child"];

/** Runs a test quietly that prints in every way, and then runs the code `ending`. */
function runQuietly(ending: string) {
  const root = newDirectory();
  symlinkSync(pathOf("node_modules"), join(root, "node_modules"), "junction");
  const config = {
    cache: false,
    setupFiles: [pathOf("scripts/measure-cpu.ts")],
    reporters: [pathOf("scripts/progress-reporter.ts"), pathOf("scripts/closing-line-reporter.ts")],
  };
  writeFileSync(join(root, "vitest.config.mjs"), `export default ${JSON.stringify({ test: config })};`);
  writeFileSync(
    join(root, "noisy.test.mjs"),
    `import { execFileSync } from "node:child_process";
    import { once } from "node:events";
    import { Worker } from "node:worker_threads";
    import { test } from "vitest";
    console.warn("SKIPPED: a comparison; no valkey-server 9 on this machine");
    test.skip("comparison", () => {});
    test("noisy", async () => {
      console.log("from", "the console");
      process.stderr.write("from " + "the stream\\n");
      await once(new Worker("console.error('from', 'a thread')", { eval: true }), "exit");
      const child = "console.log('from', 'a child'); while (process.cpuUsage().user < ${CHILD_CPU_MS}e3) Array(1e4).fill(0)";
      execFileSync(process.execPath, ["-e", child], { stdio: "inherit" });
      ${ending}
    });`,
  );
  const env = { NO_COLOR: "1", SHERD_TEST_TIMES: join(root, "times") };
  const args = [pathOf("node_modules/vitest/vitest.mjs"), "run", "--silent=passed-only"];
  const result = spawnSync(process.execPath, args, { cwd: root, env, encoding: "utf8" });
  return { ...result, times: readFileSync(env.SHERD_TEST_TIMES, "utf8") };
}

test("a quiet run that passes shows no output of its tests, and records their CPU time", () => {
  const { status, stdout, stderr, times } = runQuietly("");
  expect([status, stderr]).toEqual([0, ""]);
  expect(stdout).not.toMatch(/from |SKIPPED/);
  expect(stdout).toMatch(/\nSkipped: .* 1 more \(install valkey-server; .*\n\n1 passed, 0 failed\n$/);
  expect(times).toMatch(/ of CPU in .* noisy\.test\.mjs\n$/);
  if (process.platform === "linux") expect(Number.parseFloat(times)).toBeGreaterThanOrEqual(CHILD_CPU_MS / 1_000);
});

test.each([
  ["fails", "throw new Error('wrong');", [...RAW_OUTPUT, "from the console"]],
  ["loses its worker", "process.kill(process.pid, 'SIGKILL');", RAW_OUTPUT],
])("a quiet run shows the output of a test that %s", (_, ending, texts) => {
  const { status, stdout, stderr } = runQuietly(ending);
  expect(status).toBe(1);
  expect(stdout).toMatch(/\n0 passed, 1 failed\n$/);
  for (const text of texts) expect(stderr).toContain(text);
});
