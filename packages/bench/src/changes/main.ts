/**
 * Compares `sherd changes --follow` with a standby on the same archive in a directory. Both are stopped while SETs of
 * distinct keys are archived, and then catch up one after the other. It runs only on Linux.
 *
 *   npm run bench -- changes [--shards 2] [--keys 300000] [--publish changes]
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { parseArgs } from "node:util";
import { cpuSecondsOf, SHERD_CLI } from "@sherd/testkit";
import { wholeNumber } from "../options.ts";
import { Output } from "../pages/output.ts";
import { pipeline } from "../pipeline.ts";
import { figure } from "../published/figures.ts";
import { table } from "../published/tables.ts";
import { type Standby, withStandby } from "../standby/standby.ts";
import { withCluster } from "../with-cluster.ts";

const VALUE = "x".repeat(90);

const { values } = parseArgs({
  options: {
    shards: { type: "string", default: "2" },
    keys: { type: "string", default: "300000" },
    publish: { type: "string" },
  },
});
const output = new Output("changes", values.publish);
const keys = wholeNumber("keys", values.keys, 1);

/** Starts a feed, whose reader only counts the lines. */
function startFeed({ archive }: Standby) {
  const child = spawn(process.execPath, [SHERD_CLI, "changes", archive, "--follow"], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const seen = { cursors: 0, keys: 0 };
  let rest = "";
  child.stdout.setEncoding("latin1").on("data", (text: string) => {
    const lines = (rest + text).split("\n");
    rest = lines.pop() as string;
    for (const line of lines) {
      if (line.startsWith('{"op":"cursor"')) seen.cursors += 1;
      else if (line.includes('"key":"key:')) seen.keys += 1;
    }
  });
  return { child, seen, exited: once(child, "exit") };
}

/** Lets a stopped process continue, and returns a row of the table. */
async function catchUp(name: string, pid: number, isDone: () => Promise<void>): Promise<string[]> {
  const [startMs, cpuBefore] = [performance.now(), cpuSecondsOf([pid])];
  process.kill(pid, "SIGCONT");
  await isDone();
  const [seconds, cpuSeconds] = [(performance.now() - startMs) / 1_000, cpuSecondsOf([pid]) - cpuBefore];
  return [name, `${figure(keys / seconds)}/s`, `${figure((cpuSeconds * 1e6) / keys)} µs`];
}

async function compare(port: number, standby: Standby): Promise<string[][]> {
  const { child, seen, exited } = startFeed(standby);
  const until = async (holds: () => boolean): Promise<void> => {
    for (; !holds(); await standby.pause()) if (child.exitCode !== null) throw new Error("the feed has ended");
  };
  const pids = [child.pid as number, standby.followerPid] as const;
  try {
    await until(() => seen.cursors > 0);
    for (const pid of pids) process.kill(pid, "SIGSTOP");
    await pipeline(
      port,
      keys,
      (at) => ["SET", `key:${at}`, VALUE],
      (reply) => reply === "OK",
    );
    // The feed goes first, so only it can have to wait for the archiver.
    return [
      await catchUp("`changes --follow`", pids[0], () => until(() => seen.keys >= keys)),
      await catchUp("`restore --follow`", pids[1], () => standby.caughtUp()),
    ];
  } finally {
    process.kill(standby.followerPid, "SIGCONT");
    for (const signal of ["SIGCONT", "SIGTERM"] as const) child.kill(signal);
    await exited;
  }
}

const shape = { nodes: 1, shards: wholeNumber("shards", values.shards, 1) };
const rows = await withCluster(shape, (cluster) =>
  withStandby(cluster, (standby) => compare(cluster.firstNode.respPort, standby)),
);
output.print(table(["", "keys", "CPU time of that process for a key"], rows));
output.finish();
