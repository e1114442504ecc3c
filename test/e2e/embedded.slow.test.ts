import { join } from "node:path";
import { execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { freePorts } from "@sherd/testkit";
import { expect, test } from "vitest";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";

const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

test("the example counts its runs and exits by itself", async () => {
  const data = join(newDirectory(), "data");
  const ports = (await freePorts(5)).map(String);
  for (const count of [1, 2]) {
    const { code, output } = await run(execPath, [here("../../examples/embedded/main.mjs"), data, ...ports]);
    expect(output).toBe(
      `node-1 is ready with 3 groups; this is run ${count}.\nThe node has shut down; its data stays on disk.\n`,
    );
    expect(code).toBe(0);
  }
});
