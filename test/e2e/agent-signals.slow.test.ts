/** Tests how a host agent reacts to SIGHUP and to renewed certificates. */
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts, SherdProcess, sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";

const FILES = ["cert", "key", "ca"] as const;

async function startAgent(...flags: readonly string[]) {
  const storage = mkdtempSync(join(tmpdir(), "sherd-agent-"));
  const [port] = await freePorts(1);
  const agent = new SherdProcess(["machine", "--storage", storage, "--port", `${port}`, ...flags]);
  onTestFinished(async () => {
    await agent.signal("SIGKILL");
    rmSync(storage, { recursive: true });
  });
  await expect.poll(() => agent.output).toContain("Listening on");
  const list = (...args: readonly string[]) => sherd("machine", "list", "--machines", `127.0.0.1:${port}`, ...args);
  return { agent, list };
}

test("an agent takes a renewed certificate and CA on SIGHUP, and also by itself", async () => {
  const files = await (await TestAuthority.create()).issue("agent");
  const { agent, list } = await startAgent(...FILES.flatMap((which) => [`--tls-${which}`, files[which]]));
  for (const isSignalled of [true, false]) {
    const renewed = await (await TestAuthority.create()).issue("agent");
    agent.output = "";
    for (const which of FILES) copyFileSync(renewed[which], files[which]);
    if (isSignalled) process.kill(agent.pid, "SIGHUP");
    await expect
      .poll(() => agent.output)
      .toMatch(isSignalled ? /SIGHUP.*certificate replaced/s : /certificate replaced/);
    expect(await list(...FILES.flatMap((which) => [`--${which}`, renewed[which]]))).toMatchObject({ code: 0 });
  }
});

test.for([[], ["--stop-nodes"]])(
  "without a terminal, SIGHUP does not stop an agent with the flags %j",
  async (flags) => {
    const { agent, list } = await startAgent(...flags);
    process.kill(agent.pid, "SIGHUP");
    await expect.poll(() => agent.output).toContain("there is no certificate to reload");
    expect(await list()).toMatchObject({ code: 0 });
  },
);
