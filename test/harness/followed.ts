import { SherdProcess } from "@sherd/testkit";
import { expect, onTestFinished } from "vitest";
import { TestArchive } from "./archive.ts";
import { TestCluster } from "./cluster.ts";
import { ask, contentsOf } from "./contents.ts";
import { newDirectory } from "./directory.ts";
import { dial } from "./users.ts";

export const CHECKPOINT = "sherd-copy:checkpoint:standby";
export const PATIENT = { timeout: 30_000, interval: 200 };

/** Starts a cluster of one node with its archiver. `lines` run before the archive begins. */
export async function followedCluster(shards: number, ...lines: string[]) {
  const [cluster, directory] = [await TestCluster.start({ nodes: 1, shards }), newDirectory()];
  const [node, port] = [await dial(cluster, "node-1"), cluster.firstNode.respPort];
  const run = (...commands: string[]) => Promise.all(commands.map((line) => ask(node, line)));
  await run(...lines);
  const archiver = new TestArchive(cluster, directory).follow();
  const follow = (target: number | string, ...args: string[]): SherdProcess => {
    const words = [
      "restore",
      directory,
      "--follow",
      typeof target === "number" ? "--port" : "--url",
      `${target}`,
      ...args,
    ];
    const child = new SherdProcess(words, ["env", `TMPDIR=${newDirectory()}`]);
    onTestFinished(async ({ task }) => {
      await child.signal("SIGKILL");
      if (task.result?.state === "fail") console.error(`--- follower\n${child.output}`);
    });
    return child;
  };
  /** Waits until the target has the same keys. The follower must have left none of its own but the checkpoint. */
  const reaches = async (targetPort: number): Promise<void> => {
    const expected = { ...(await contentsOf(port, [0, 1, 2])), [`0 ${CHECKPOINT}`]: expect.anything() as unknown };
    await expect.poll(() => contentsOf(targetPort, [0, 1, 2]), PATIENT).toEqual(expected);
  };
  return { node, port, directory, archiver, run, follow, reaches };
}

export async function expectEnd(child: SherdProcess, code: number, text: string): Promise<void> {
  await expect.poll(() => child.output, PATIENT).toContain(text);
  expect((await child.exited).code).toBe(code);
}
