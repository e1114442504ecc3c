/** Runs the long-running commands on a real terminal, which is then closed as by a logout. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts, SHERD_CLI } from "@sherd/testkit";
import { describe, expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";

const SLOWLY = { timeout: 30_000 };
const PORT_FLAGS = ["resp", "cluster", "grpc", "peer", "http"].map((name) => `--${name}-port 0`).join(" ");

/** Each returns a command line, and a text that it prints once it runs. */
const COMMANDS: Readonly<Record<string, () => Promise<readonly [line: string, banner: string]>>> = {
  start: async () => [`start --nodes 1 --shards 1 ${PORT_FLAGS}`, "Ready after"],
  node: async () => {
    const { clusterFile } = await TestCluster.create({ nodes: 1, shards: 1 });
    return [`node --cluster ${clusterFile} --name node-1`, "is ready"];
  },
  proxy: async () => {
    const [own, absent] = await freePorts(2);
    return [`proxy --listen 127.0.0.1:${own} --url redis://127.0.0.1:${absent}`, `${own}`];
  },
  machine: async () => [`machine --storage nodes --stop-nodes --port ${(await freePorts(1))[0]}`, "Listening on"],
  backup: async () => [followLine(await TestCluster.start({ nodes: 1, shards: 1 })), "Z "],
};

const followLine = ({ firstNode: { host, respPort } }: TestCluster): string =>
  `backup --follow archive --host ${host} --port ${respPort}`;
const commandOf = (name: string) => (COMMANDS[name] as (typeof COMMANDS)[string])();
/** Nothing marks an ignored signal or error, but a stop would have been reported or finished after this time. */
const settle = () => new Promise((resolve) => setTimeout(resolve, 1_500));

/**
 * Runs `sherd` behind `wrapper`, and closes its terminal once it runs. The shell around it records the exit status,
 * and passes SIGHUP on to its process group, as a login shell does.
 */
async function logOutFrom([line, banner]: readonly [string, string], wrapper: string) {
  const cwd = newDirectory();
  const read = (file: string): string => (existsSync(join(cwd, file)) ? readFileSync(join(cwd, file), "utf8") : "");
  const sherd = `${wrapper} sh -c 'echo $$ > pid; exec "${process.execPath}" "${SHERD_CLI}" ${line}'`;
  const hangUp = `trap '' HUP; kill -HUP 0; echo > gone`;
  const shell = `trap "${hangUp}" HUP; (trap : HUP; ${sherd}; echo $? > status) < /dev/tty & wait; wait`;
  const terminal = spawn("script", ["-qec", shell, "/dev/null"], { cwd, env: { ...process.env, SHELL: "/bin/sh" } });
  let screen = "";
  terminal.stdout.on("data", (text: Buffer) => (screen += text.toString()));
  const signal = (which: NodeJS.Signals): void => void process.kill(Number(read("pid")), which);
  onTestFinished(() => {
    terminal.kill("SIGKILL");
    if (read("pid") !== "" && read("status") === "") signal("SIGKILL");
  });
  const output = (): string => screen + read("nohup.out");
  await expect.poll(() => read("pid"), SLOWLY).not.toBe("");
  await expect.poll(output, SLOWLY).toContain(banner);
  terminal.kill("SIGKILL");
  await once(terminal, "exit");
  await expect.poll(() => read("gone"), SLOWLY).not.toBe("");
  return { cwd, signal, output, status: () => read("status").trim() };
}

describe.runIf(process.platform === "linux")("after a logout", () => {
  test.for(Object.keys(COMMANDS))("`nohup sherd %s` runs until it gets SIGTERM", async (name) => {
    const { signal, output, status } = await logOutFrom(await commandOf(name), "nohup");
    await settle();
    expect([status(), /stopping|stopped/i.exec(output())?.[0]]).toEqual(["", undefined]);
    signal("SIGTERM");
    await expect.poll(status, SLOWLY).toBe("0");
  });

  test.for(["start", "node", "proxy", "machine"])("`sherd %s` in the foreground stops cleanly", async (name) => {
    await expect.poll((await logOutFrom(await commandOf(name), "")).status, SLOWLY).toBe("0");
  });

  test("`setsid sherd backup --follow` goes on although its terminal is gone", async () => {
    const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
    const { cwd, signal, status } = await logOutFrom([followLine(cluster), ""], "setsid -w");
    await expect.poll(() => status() !== "" || existsSync(join(cwd, "archive")), SLOWLY).toBe(true);
    await settle();
    expect(status()).toBe("");
    signal("SIGTERM");
    await expect.poll(status, SLOWLY).toBe("0");
  });

  test("`setsid sherd start` stops cleanly although its terminal is gone", async () => {
    const { signal, status } = await logOutFrom(await commandOf("start"), "setsid -w");
    signal("SIGTERM");
    await expect.poll(status, SLOWLY).toBe("0");
  });
});
