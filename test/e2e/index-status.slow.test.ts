import { RespConnection } from "@sherd/client";
import type { Command } from "commander";
import { expect, onTestFinished, test } from "vitest";
import { register as registerStatus } from "../../packages/server/src/cli/status.ts";
import { runCli } from "../../packages/server/src/cli/testing/run-cli.ts";
import { register as registerWait } from "../../packages/server/src/cli/wait.ts";
import { TestCluster } from "../harness/cluster.ts";

const POLLING = { timeout: 30_000, interval: 100 };
const KEYS = 2_000;

function register(program: Command): void {
  registerStatus(program);
  registerWait(program);
}

test("the status, the metrics and INFO show an index, for which `sherd wait` waits", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 2 });
  const { host, respPort, httpPort } = cluster.firstNode;
  const client = await RespConnection.open({ host, port: respPort });
  onTestFinished(() => client.close());
  const get = async (path: string) => (await fetch(`http://${host}:${httpPort}${path}`)).text();
  const sherd = (...args: string[]) => runCli(register, [...args, "--http-port", `${httpPort}`]);
  await Promise.all(Array.from({ length: KEYS }, (_, at) => client.call(["HSET", `d:${at}`, "n", `${at}`])));
  await client.call(["HSET", "d:secret-key", "n", "secret-value"]);
  expect((await sherd("status")).out).not.toContain("INDEX");
  expect(await get("/status")).not.toContain('"indexes"');

  const name = 'a"\x1b[2J\n';
  const shown = 'a"\\x1b[2J\\x0a';
  expect(await client.call(["FT.CREATE", name, "PREFIX", "1", "d:", "SCHEMA", "n", "NUMERIC"])).toBe("OK");
  await expect.poll(() => get("/status"), POLLING).toContain('"replicas": 2');
  expect(await sherd("wait", "--indexes")).toMatchObject({ code: 0, out: expect.stringContaining("can be searched") });
  expect((await cluster.status()).indexes).toMatchObject([{ name: shown, building: 0, indexedShare: 1, failures: 1 }]);

  // The number of documents lags until the next search.
  expect(await client.call(["FT.SEARCH", name, "*", "LIMIT", "0", "0"])).toEqual([KEYS]);
  const { out } = await sherd("status");
  expect(out.split("\n").find((line) => line.startsWith(shown))).toMatch(/ 2,000 +1 +\S+ \S*B +ready$/);
  const metrics = await get("/metrics");
  expect(metrics).toContain(`sherd_index_documents{index=${JSON.stringify(shown)}} ${KEYS}\n`);
  expect(metrics).toContain('sherd_indexes_ready{shard="2"} 1\n');
  const info = Buffer.from((await client.call(["INFO", "all"])) as Uint8Array).toString();
  expect(info).toContain("search_number_of_indexes:1\r\n");
  expect([out, metrics, info, await get("/status")].join()).not.toContain("secret-");

  await client.call(["FT.DROPINDEX", name]);
  await expect.poll(() => get("/metrics"), POLLING).not.toContain("{index=");
});
