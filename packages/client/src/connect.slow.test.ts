import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, test } from "vitest";
import { connect } from "./connect.ts";
import { CLIENT_CONNECT_TIMEOUT_MS, CLIENT_REPLY_TIMEOUT_MS } from "./limits.ts";
import { bulk, type FakeConnection, FakeServer, OK, slotsReply } from "./testing/fake-server.ts";

const SILENT = Number.POSITIVE_INFINITY;
const OPTIONS = { concurrent: true, timeout: 20_000 };
/** A test times out if it waits this long. */
const PATIENT = { password: "secret", timeoutMs: 60_000 };

const servers: FakeServer[] = [];
afterAll(() => Promise.all(servers.map((server) => server.stop())));

/** Each node holds back the replies of a new connection for its entry in `delaysMs`. The first node leads. */
async function startNodes(delaysMs: readonly number[]) {
  const ports: number[] = [];
  const awake = new Map<FakeConnection, Promise<void>>();
  for (const at of delaysMs.keys()) {
    const server = await FakeServer.start(([name], connection) => {
      if (delaysMs[at] === SILENT) return undefined;
      if (!awake.has(connection)) awake.set(connection, sleep(delaysMs[at]));
      const reply = name === "CLUSTER" ? slotsReply([0, 16_383, ...ports]) : name === "GET" ? bulk(`node ${at}`) : OK;
      void awake.get(connection)?.then(() => connection.send(reply));
      return undefined;
    });
    servers.push(server);
    ports.push(server.port);
  }
  const disconnect = (): void => {
    for (const connection of awake.keys()) connection.close();
  };
  return { addresses: ports.map((port) => `127.0.0.1:${port}`), disconnect };
}

test.for(["secret", undefined])(
  "connect waits for a slow node (password %s)",
  OPTIONS,
  async (password, { expect }) => {
    const { addresses } = await startNodes([CLIENT_REPLY_TIMEOUT_MS + 300, SILENT]);
    const client = await connect({ ...PATIENT, addresses, password });
    expect(await client.get("k").finally(() => client.destroy())).toBe("node 0");
  },
);

test("a silent first address holds up neither connect nor the calls for its shard", OPTIONS, async ({ expect }) => {
  const { addresses } = await startNodes([SILENT, 0]);
  const client = await connect({ ...PATIENT, addresses });
  expect(await client.get("k").finally(() => client.destroy())).toBe("node 1");
});

test("connect gives up after timeoutMs, and names each address", OPTIONS, async ({ expect }) => {
  const { addresses } = await startNodes([SILENT, SILENT]);
  const startedMs = performance.now();
  await expect(connect({ addresses, timeoutMs: 3_000 })).rejects.toThrow(new RegExp(addresses.join(": no reply.*")));
  expect(performance.now() - startedMs).toBeGreaterThan(2_900);
});

test.for([1, 3])("a client reconnects to %i nodes that have become slow", OPTIONS, async (count, { expect }) => {
  const delaysMs = new Array<number>(count).fill(0);
  const { addresses, disconnect } = await startNodes(delaysMs);
  const client = await connect({ ...PATIENT, addresses });
  delaysMs.fill(CLIENT_CONNECT_TIMEOUT_MS + 300);
  disconnect();
  expect(await client.get("k").finally(() => client.destroy())).toMatch(/^node/);
});

test("the first reply ends the grace period, so that a frozen leader is left", OPTIONS, async ({ expect }) => {
  const delaysMs = [0, 0];
  const client = await connect({ ...PATIENT, addresses: (await startNodes(delaysMs)).addresses });
  delaysMs[0] = SILENT;
  expect(await client.get("k").finally(() => client.destroy())).toBe("node 1");
});
