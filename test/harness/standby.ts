import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { pipeline } from "node:stream";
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

/** Starts a proxy that holds back the first request with this text, and all that follows on its connection. */
export async function stallAt(port: number, text: string): Promise<{ url: string; stalled: Promise<unknown> }> {
  const proxy = createServer((client) => {
    const server = connect(port, "127.0.0.1");
    pipeline(server, client, () => server.destroy());
    client.on("data", (bytes: Buffer) => {
      if (!bytes.includes(text)) server.write(bytes);
      else proxy.emit("stalled", client.removeAllListeners("data"));
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void proxy.close());
  return { url: urlAt((proxy.address() as AddressInfo).port), stalled: once(proxy, "stalled") };
}
