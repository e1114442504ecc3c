import { randomUUID } from "node:crypto";
import { RespConnection } from "@sherd/client";
import { SherdProcess } from "@sherd/testkit";
import { expect, onTestFinished } from "vitest";
import { ask, type Plain } from "./contents.ts";
import { newDirectory } from "./directory.ts";
import { eventually } from "./wait.ts";

export const STANDBY_WAIT_MS = 90_000;

export const urlAt = (port: number): string => `127.0.0.1:${port}`;

/** Starts a subcommand that ends with the test. It has its own TMPDIR, because a killed one leaves its mirror behind. */
export function startCommand(...args: readonly string[]): SherdProcess {
  const child = new SherdProcess(args, ["env", `TMPDIR=${newDirectory()}`]);
  onTestFinished(async ({ task }) => {
    if (task.result?.state === "fail") console.error(`--- sherd ${args.join(" ")}\n${child.output}`);
    await child.signal("SIGKILL");
  });
  return child;
}

/** Returns the output of a subcommand that must exit with this code. */
export async function outputOf(child: SherdProcess, code = 0): Promise<string> {
  expect((await child.exited).code, child.output).toBe(code);
  return child.output;
}

/** Works like `ask`, on a new connection. */
export async function askAt(port: number, line: string): Promise<Plain> {
  const connection = await RespConnection.open({ host: "127.0.0.1", port });
  return ask(connection, line).finally(() => connection.destroy());
}

/** Waits until a new write to the source has reached a target whose load is complete. */
export async function caughtUp(follower: SherdProcess, sourcePort: number, targetPort: number): Promise<void> {
  const mark = randomUUID();
  await eventually("a write to the source", STANDBY_WAIT_MS, () => askAt(sourcePort, `SET mark ${mark}`));
  await eventually("the standby to catch up", STANDBY_WAIT_MS, async () => {
    if (!follower.running) return false;
    const [found, checkpoint] = (await askAt(targetPort, "MGET mark sherd-copy:checkpoint:standby")) as string[];
    return (found === mark && checkpoint?.includes('"following"')) || undefined;
  });
  expect(follower.running, follower.output).toBe(true);
}
