/**
 * Under a steady load, the memory, descriptors, files, disk space and restarts of three nodes, an archiver and a proxy
 * stop growing, and nothing is lost. It needs Linux, and takes 15 minutes, or `SHERD_TEST_MINUTES`.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";

const PROGRAM = fileURLToPath(new URL("../../packages/chaos/dist/endurance/main.js", import.meta.url));
const MINUTES = Number(process.env["SHERD_TEST_MINUTES"] ?? 15);
const FINAL_CHECKS_MINUTES_MAX = 20;

test("nothing keeps growing under a steady load", {
  timeout: (MINUTES + FINAL_CHECKS_MINUTES_MAX) * 60_000,
}, async () => {
  const child = spawn(process.execPath, [PROGRAM, "--minutes", `${MINUTES}`]);
  onTestFinished(() => void child.kill());
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk: Buffer) => (output += chunk.toString()));
  await once(child, "close");
  console.log(output);
  expect(output.split("\n").filter((line) => line.includes("FAULT"))).toEqual([]);
  expect(child.exitCode).toBe(0);
});
