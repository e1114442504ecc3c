/*
 * `npm run freeze` records the golden files of the last release. Every import of sherd's code is redirected to that
 * release, built from git, so that no later change can get into them.
 */

import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { LAST_RELEASE, releasedSherd } from "../harness/released.ts";

const packages = join(await releasedSherd(LAST_RELEASE), "../../..");

export default defineConfig({
  resolve: {
    alias: [
      { find: /^\.\.\/\.\.\/packages(?=\/)/, replacement: packages },
      { find: /^@sherd\/(client|testkit)$/, replacement: join(packages, "$1/src/index.ts") },
    ],
    dedupe: ["fast-check", "vitest"],
  },
  test: {
    include: ["test/freeze/*.record.ts"],
    // The release is cached in `node_modules`, whose files vitest would not compile.
    server: { deps: { inline: [/\.ts$/] } },
    testTimeout: 600_000,
    expect: { poll: { timeout: 60_000 } },
    maxWorkers: 1,
  },
});
