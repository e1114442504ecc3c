import { spawn } from "node:child_process";
import { once } from "node:events";
import type { TestContext } from "vitest";
import { run } from "../external-programs.ts";

/** Creates a network namespace that has only a loopback device. Returns the wrapper command that runs a program in it. */
export async function newNamespace(context: TestContext): Promise<string[]> {
  const probe = await run("unshare", ["--net", "ip", "link"]);
  if (probe.code !== 0) {
    const reason = `it needs root and iproute2 (${probe.output.trim()})`;
    if (process.env["SHERD_REQUIRE_NAMESPACES"] === "1") throw new Error(reason);
    context.skip(`not run: ${reason}`);
  }
  // This process keeps the namespace alive until its input ends.
  const holder = spawn("unshare", ["--net", "sh", "-c", "ip link set lo up; echo; exec cat"]);
  context.onTestFinished(() => void holder.stdin.end());
  await once(holder.stdout, "data");
  return ["nsenter", `--net=/proc/${holder.pid}/ns/net`];
}
