import { spawnSync } from "node:child_process";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { WORKER_BYTES_MAX } from "../scripts/worker-memory.ts";
import { newDirectory } from "./harness/directory.ts";

const pathOf = (path: string): string => fileURLToPath(new URL(`../${path}`, import.meta.url));
const quoted = (path: string): string => JSON.stringify(pathOf(path));

test.runIf(process.platform === "linux").each([
  ["keep", "globalThis.kept = memories", 3],
  ["drop", "", 2],
])("three files that %s large WebAssembly memories", (_, ending, processes) => {
  const root = newDirectory();
  symlinkSync(pathOf("node_modules"), join(root, "node_modules"));
  writeFileSync(
    join(root, "vitest.config.mjs"),
    `import { renewingPool } from ${quoted("scripts/renewing-pool.ts")};
    export default { test: {
      cache: false, isolate: false, maxWorkers: 2, pool: renewingPool, testTimeout: 0,
      setupFiles: [${quoted("scripts/measure-memory.ts")}], reporters: [${quoted("scripts/progress-reporter.ts")}],
    } };`,
  );
  for (const name of ["a", "b", "c"])
    writeFileSync(
      join(root, `${name}.test.mjs`),
      `import { appendFileSync } from "node:fs";
      import { test } from "vitest";
      test("allocates", () => {
        const memories = [1, 2].map(() => new WebAssembly.Memory({ initial: ${WORKER_BYTES_MAX / 2 ** 16} }));
        appendFileSync("pids", process.pid + "\\n");
        ${ending}
      });`,
    );
  const args = [pathOf("node_modules/vitest/vitest.mjs"), "run"];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: root, env: {}, encoding: "utf8" });
  expect(status, stderr).toBe(0);
  expect(new Set(readFileSync(join(root, "pids"), "utf8").trim().split("\n")).size).toBe(processes);
  expect(/a\.test\.mjs .* GiB in its worker/.test(stdout)).toBe(ending !== "");
});
