import { expect, test } from "vitest";
import { runCli } from "../testing/run-cli.ts";

test.each([
  ["backup", () => import("../backup.ts")],
  ["export", () => import("../export.ts")],
  ["import", () => import("../import.ts")],
  ["restore", () => import("../restore.ts")],
])("`sherd %s` does not take the URL of another provider for a path", async (command, load) => {
  const { code, err } = await runCli((await load()).register, [command, "gs://bucket/a", "--port", "1"]);
  expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining("gs:// is not supported") });
});
