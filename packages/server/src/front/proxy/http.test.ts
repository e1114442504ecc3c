import { expect, onTestFinished, test } from "vitest";
import type { ProxyScrape } from "../metrics/proxy.ts";
import { type DetailsAccess, startProxyHttp } from "./http.ts";

const SCRAPE: ProxyScrape = {
  version: "1.2.3",
  certificates: () => ({}),
  rejectedByPorts: 2,
  clientsMax: 100,
  bufferBytesMax: 200,
  status: {
    isReady: true,
    problem: undefined,
    node: "db1:6379",
    site: "primary",
    nodesKnown: 3,
    clients: 4,
    blockedClients: 5,
    pausedClients: 6,
    longestWaitMs: 1_500,
    cancellations: 9,
    sessions: 7,
    lanes: 26,
    bufferedBytes: 8,
    clusterNeedsPassword: false,
  },
  counts: {
    connections: 11,
    rejectedConnections: 10,
    commands: 13,
    laneCommands: 27,
    laneFallbacks: 28,
    orderedCommands: 29,
    rounds: 14,
    repeats: 15,
    hedges: 22,
    hedgesWon: 23,
    timeouts: 24,
    abandoned: 25,
    abandonedWaitMs: 2_500,
    timedOut: 0,
    lastTimedOutMs: 0,
    nodeChanges: 16,
    siteChanges: 17,
    indeterminate: 18,
    expired: 19,
    closedClients: 20,
    evictedClients: 21,
  },
};

/** Returns a function that fetches a path, and returns the status code and the body. */
async function open(details: DetailsAccess, problem?: string) {
  const address = { host: "127.0.0.1", port: 0, connectionsMax: 8 };
  const front = await startProxyHttp({ ...address, details, problem: () => problem, scrape: () => SCRAPE });
  onTestFinished(() => front.close());
  return async (path: string, credentials?: string, method = "GET"): Promise<string> => {
    const headers = credentials === undefined ? {} : { authorization: `Basic ${btoa(credentials)}` };
    const response = await fetch(`http://127.0.0.1:${front.port}${path}`, { headers, method });
    return `${response.status} ${await response.text()}`;
  };
}

test("a ready proxy passes both checks, and other requests are refused", async () => {
  const get = await open("nobody");
  expect(await get("/healthz")).toBe("200 ok\n");
  expect(await get("/readyz?verbose")).toBe("200 ready\n");
  expect(await get("/status")).toMatch(/^404 known paths/);
  expect(await get("/healthz", undefined, "POST")).toMatch(/^405/);
});

test("every number has its own metric", async () => {
  const page = await (await open("anyone"))("/metrics");
  expect(page.match(/(?<=^sherd_proxy_).*/gm)).toEqual([
    'info{version="1.2.3",node="db1:6379",site="primary"} 1',
    ..."ready 1,known_nodes 3,clients 4,clients_max 100,blocked_clients 5,paused_clients 6".split(","),
    ..."longest_wait_seconds 1.5,pending_cancellations 9,sessions 7,lanes 26".split(","),
    ..."buffered_bytes 8,buffer_max_bytes 200,connections_total 11,connections_rejected_total 12".split(","),
    ..."commands_total 13,lane_commands_total 27,lane_fallbacks_total 28,ordered_commands_total 29".split(","),
    ..."rounds_total 14,repeats_total 15,hedges_total 22,hedges_won_total 23".split(","),
    ..."connection_timeouts_total 24,abandoned_requests_total 25,abandoned_wait_seconds_total 2.5".split(","),
    ..."node_changes_total 16,site_changes_total 17".split(","),
    ..."indeterminate_total 18,expired_total 19,closed_clients_total 20,evicted_clients_total 21".split(","),
  ]);
  expect(page).toMatch(/^process_resident_memory_bytes \d+$/m);
});

test("an unprotected port names no node", async () => {
  const get = await open("nobody", "db1 is down");
  expect(await get("/healthz")).toBe("200 ok\n");
  expect(await get("/readyz")).toBe("503 not ready: see the proxy's log\n");
  expect(await get("/metrics", "any:")).toMatch(/^403 .*SHERD_HTTP_PASSWORD/);
});

test("only the password opens the details", async () => {
  const get = await open({ password: "a:b" }, "db1 is down");
  for (const wrong of [undefined, "a:b", "any:a", "any:a:bc", ""]) {
    expect(await get("/metrics", wrong)).toMatch(/^401/);
    expect(await get("/readyz", wrong)).toBe("503 not ready: see the proxy's log\n");
  }
  expect(await get("/metrics", "any:a:b")).toMatch(/^200/);
  expect(await get("/readyz", ":a:b")).toBe("503 not ready: db1 is down\n");
});
