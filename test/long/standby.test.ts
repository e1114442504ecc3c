/**
 * A standby follows bank transfers and a BullMQ queue while each part is killed in turn and the source is resharded. It
 * never shows half a transfer, and after its promotion both loads continue on it without a loss (needs valkey-server).
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { freePorts, type SherdProcess } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { contentsOf } from "../harness/contents.ts";
import { newDirectory } from "../harness/directory.ts";
import { REDIS_PROGRAMS } from "../harness/redis.ts";
import { askAt, caughtUp, outputOf, STANDBY_WAIT_MS, stallAt, startCommand, urlAt } from "../harness/standby.ts";
import { Bank, Jobs, progressOf } from "../harness/standby-loads.ts";

const WAIT = { timeout: STANDBY_WAIT_MS };

interface Part {
  kill(): Promise<unknown>;
  start(): Promise<unknown>;
}
type Server = Part & { readonly port: number };

async function startSherd(shards: number): Promise<Server> {
  const cluster = await TestCluster.start({ nodes: 1, shards });
  return { port: cluster.firstNode.respPort, kill: () => cluster.killAll(), start: () => cluster.startAll() };
}

async function startValkey(): Promise<Server> {
  const [[port = 0], cwd] = [await freePorts(1), newDirectory()];
  const args = ["--port", `${port}`, "--bind", "127.0.0.1", "--save", "", "--appendonly", "yes"];
  let kill: Part["kill"];
  const start = async (): Promise<void> => {
    const server = spawn("valkey-server", args, { cwd, stdio: "ignore" });
    const closed = once(server, "close");
    kill = () => {
      server.kill("SIGKILL");
      return closed;
    };
    await expect.poll(() => askAt(port, "PING"), WAIT).toBe("PONG");
  };
  onTestFinished(async () => void (await kill()));
  await start();
  return { port, kill: () => kill(), start };
}

function startService(...args: string[]): Part & { process(): SherdProcess } {
  let child = startCommand(...args);
  return {
    kill: async () => expect(await child.signal("SIGKILL"), child.output).toMatchObject({ signal: "SIGKILL" }),
    start: async () => (child = startCommand(...args)),
    process: () => child,
  };
}

/** BullMQ's locks expire on both sides while they are read. */
const lastingContentsOf = async (port: number): Promise<object> =>
  Object.fromEntries(Object.entries(await contentsOf(port)).filter(([key]) => !/:(lock|stalled-check)$/.test(key)));

test.for(["sherd", "Valkey"])("a bank and a queue survive kills, and continue on %s", async (kind, { skip }) => {
  if (kind === "Valkey" && !REDIS_PROGRAMS.includes("valkey-server")) skip("not run: valkey-server is not here");
  const [source, target] = [await startSherd(3), await (kind === "sherd" ? startSherd(2) : startValkey())];
  const [archive, bank, jobs] = [newDirectory(), new Bank(), new Jobs()];
  const restore = ["restore", archive, "--url", urlAt(target.port)];
  await askAt(source.port, "SET session x EX 3600");
  let [stopTransfers, queue] = [bank.transferAt(source.port), jobs.runAt(source.port)];
  await progressOf(bank, jobs);
  const archiver = startService("backup", archive, "--follow", "--url", urlAt(source.port));
  const follower = startService(...restore, "--follow");
  await caughtUp(follower.process(), source.port, target.port);
  const stopAudits = bank.auditAt(target.port);

  for (const part of [follower, archiver, target, source]) {
    await part.kill();
    if (part !== source) await progressOf(bank, jobs);
    await part.start();
    await caughtUp(follower.process(), source.port, target.port);
  }
  await outputOf(startCommand("cluster", "reshard", "--shards", "4", "--wait", "--url", urlAt(source.port)));
  await progressOf(bank, jobs);

  const promote = [...restore, "--promote", "--source", urlAt(source.port)];
  const { url, stalled } = await stallAt(target.port, '"promoting"');
  const interrupted = startService(...promote, "--url", url);
  await Promise.race([stalled, interrupted.process().exited]);
  await interrupted.kill();
  await outputOf(startCommand(...promote));
  await outputOf(follower.process());
  await Promise.all([stopTransfers(), queue.stopAdding()]);
  await queue.close();
  expect(await lastingContentsOf(target.port)).toEqual(await lastingContentsOf(source.port));
  expect(await jobs.openAt(target.port)).not.toEqual([]);
  await archiver.kill();
  await source.kill();

  [stopTransfers, queue] = [bank.transferAt(target.port), jobs.runAt(target.port)];
  await progressOf(bank, jobs);
  await Promise.all([stopTransfers(), queue.stopAdding(), stopAudits()]);
  await expect.poll(() => jobs.openAt(target.port), WAIT).toEqual([]);
  expect(jobs.errors).toEqual([]);
  expect(await bank.audit(target.port)).toEqual(expect.arrayContaining(bank.acknowledged));
  expect(bank.audits).toBeGreaterThan(20);
});
