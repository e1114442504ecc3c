import { sherd } from "@sherd/testkit";
import { expect, test } from "vitest";
import { TestArchive } from "../harness/archive.ts";
import { TestCluster } from "../harness/cluster.ts";
import { ask } from "../harness/contents.ts";
import { newDirectory } from "../harness/directory.ts";
import { dial } from "../harness/users.ts";

const WAIT = { timeout: 90_000, interval: 250 };

test("a second archiver waits, takes over from one that hangs without a gap, and stays when that returns", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const [node, archive] = [await dial(cluster, "node-1"), new TestArchive(cluster, newDirectory())];
  const { httpPort } = cluster.firstNode;
  const counts = async (): Promise<string[]> => {
    const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
    return metrics.split("\n").filter((line) => line.startsWith("sherd_archivers{"));
  };
  const withWaiting = (count: number) => [
    'sherd_archivers{state="active"} 1',
    `sherd_archivers{state="waiting"} ${count}`,
  ];
  const first = archive.follow();
  await archive.caughtUp();
  const second = archive.follow();
  await expect.poll(counts, WAIT).toEqual(withWaiting(1));
  await expect.poll(() => second.output, WAIT).toContain("standing by");

  process.kill(first.pid, "SIGSTOP");
  await ask(node, "SET key during");
  const during = new Date(Date.now() + 1_000).toISOString();
  await expect.poll(() => second.output, WAIT).toContain("continuing timeline 1");
  await expect.poll(() => archive.caughtUp(), WAIT).toBeGreaterThan(Date.parse(during));
  await ask(node, "SET key after");
  await expect.poll(counts, WAIT).toEqual(withWaiting(0));

  process.kill(first.pid, "SIGCONT");
  await expect.poll(() => first.output, WAIT).toMatch(/has taken over[^]*standing by/);
  const status = async () => (await sherd("status", "--http-port", `${httpPort}`)).output;
  await expect.poll(status, WAIT).toContain("Archivers: 1 active, 1 waiting.");
  await archive.caughtUp();
  expect(await archive.restore("--at", during, "--output", "-")).toContain('"value":"during"');
  expect(await archive.restore("--output", "-")).toContain('"value":"after"');
  expect(first.output + second.output).not.toContain("timeline 2");
});
