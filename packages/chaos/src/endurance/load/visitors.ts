import { connect, RespConnection } from "@sherd/client";
import type { NodeSpec } from "@sherd/testkit";
import { type Address, type Call, callsOn, type Load, OUTAGE_MS_MAX } from "./load.ts";

/** Each visit leaves state on the node under a name that never returns. */
const VISITS: readonly ((call: Call, name: string, connection: RespConnection) => Promise<unknown>)[] = [
  (call, name) => Promise.all([call("CLIENT", "TRACKING", "ON"), call("GET", name)]),
  (call, name) => Promise.all([call("WATCH", name), call("MULTI"), call("SET", name, "never committed")]),
  (call, name) => call("SCAN", "0", "MATCH", `${name}*`),
  async (_call, name, connection) => connection.send(["SUBSCRIBE", name], () => {}),
  async (_call, name, connection) => connection.send(["PSUBSCRIBE", `${name}*`], () => {}),
  async (_call, name, connection) => connection.send(["BLPOP", name, "0"], () => {}),
  async (_call, name, connection) => connection.send(["XREAD", "BLOCK", "0", "STREAMS", name, "$"], () => {}),
];

/** Runs clients that connect, stay for one step, and disconnect without cleaning up. */
export function startVisitors(load: Load, addresses: readonly Address[]): void {
  for (const [at, visit] of VISITS.entries()) {
    let connection: RespConnection | undefined;
    let visits = 0;
    const next = async ({ host, respPort: port }: Address): Promise<void> => {
      connection?.destroy();
      visits += 1;
      connection = new RespConnection({ host, port, resp: 3, replyTimeoutMs: OUTAGE_MS_MAX, onPush: () => {} });
      const [call, name] = [callsOn(connection), `visitor:${at}:${visits}`];
      await call("CLIENT", "SETNAME", name);
      await visit(call, name, connection);
    };
    load.repeat(`visitors ${at + 1}`, 1_000, (round) => {
      const address = addresses[(round + at) % addresses.length] as Address;
      return load.retry(address, () => next(address));
    });
  }
}

/** Runs clients that open a session for one increment, which must take effect once. Half of them abandon the session. */
export function startSessionVisitors(load: Load, nodes: readonly NodeSpec[]): void {
  const addresses = nodes.map(({ host, clusterPort }) => `${host}:${clusterPort}`);
  load.repeat("visitors with sessions", 3_000, async (round) => {
    const client = await load.retry(undefined, () => connect({ addresses }));
    try {
      const count = await client.increment("visits", 1, { timeoutMs: OUTAGE_MS_MAX });
      if (count !== round + 1) throw new Error(`the counter is ${count} after ${round + 1} increments`);
      if (round % 2 === 0) await client.close();
    } finally {
      client.destroy();
    }
  });
}
