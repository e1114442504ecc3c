/** Measures transactions over two shards, and their effect on single-key commands. The clients use all nodes. */
import { RespConnection } from "@sherd/client";
import { RespError, textSlot } from "@sherd/client/protocol";
import { afterSeconds, closedLoop, type LoadResult } from "@sherd/testkit";
import { HOST, slotsOf } from "../redis/load.ts";
import type { Measurements } from "./results.ts";
import { type Load, measureLoads, type Plan } from "./rounds.ts";
import { runnersOf, withTargets } from "./servers.ts";

const CONNECTIONS = 64;
const KEYS = 100_000;
const VALUE = "v".repeat(80);
const SCRIPT = "return redis.call('incr', KEYS[1])";

/** Returns the commands of one operation, which are sent together. */
type Operation = () => readonly (readonly string[])[];

type Kind = "random" | "hot" | "set" | "script";

const randomKey = (prefix: string): string => `${prefix}:${Math.floor(Math.random() * KEYS)}`;

/** Returns the benchmark's operations. The single-key operations use other keys than the transactions. */
async function operationsOn(port: number): Promise<Record<Kind, Operation>> {
  const shards = await slotsOf(port);
  const shardOf = (key: string): number => {
    const slot = textSlot(key);
    return shards.findIndex(([from, to]) => slot >= from && slot <= to);
  };
  const transferFrom = (from: string): string[][] => {
    let to = randomKey("account");
    while (shardOf(to) === shardOf(from)) to = randomKey("account");
    return [["MULTI"], ["DECR", from], ["INCR", to], ["EXEC"]];
  };
  const connection = await RespConnection.open({ host: HOST, port });
  const sha = Buffer.from((await connection.call(["SCRIPT", "LOAD", SCRIPT])) as Uint8Array).toString();
  connection.close();
  return {
    random: () => transferFrom(randomKey("account")),
    hot: () => transferFrom("account:hot"),
    set: () => [["SET", randomKey("value"), VALUE]],
    script: () => [["EVALSHA", sha, "1", randomKey("counter")]],
  };
}

/** Runs a closed loop on each connection, and spreads the connections over the ports. An error reply ends the run. */
async function measure(ports: readonly number[], operation: Operation, seconds: number): Promise<LoadResult> {
  const opened = await Promise.all(
    Array.from({ length: CONNECTIONS }, (_, at) =>
      RespConnection.open({ host: HOST, port: ports[at % ports.length] as number }),
    ),
  );
  const send = async (client: number): Promise<void> => {
    const connection = opened[client] as RespConnection;
    const replies = await Promise.all(operation().map((command) => connection.call(command)));
    const failure = replies.flat().find((reply) => reply === null || reply instanceof RespError);
    if (failure !== undefined) throw new Error(`an operation got the reply ${failure?.message ?? "nil"}`);
  };
  try {
    return await closedLoop(CONNECTIONS, afterSeconds(seconds), send);
  } finally {
    for (const connection of opened) connection.destroy();
  }
}

export const measureCrossShard = (plan: Plan): Promise<Measurements> =>
  withTargets(plan, [], async (targets) => {
    const builds = await Promise.all(
      targets.map(async (target) => ({ ...target, operations: await operationsOn(target.port) })),
    );
    const loadOf = (name: string, measured: Kind, background?: Kind): Load => ({
      name,
      isHeadline: false,
      runners: runnersOf(builds, ({ cluster, operations }) => ({
        async run(seconds) {
          const ports = cluster?.file.nodes.map(({ respPort }) => respPort) ?? [];
          const run = (kind: Kind): Promise<LoadResult> => measure(ports, operations[kind], seconds);
          const [result] = await Promise.all([run(measured), background && run(background)]);
          return { ...result, operations: result.count };
        },
      })),
    });
    const mixesOf = (name: string, kind: Kind): Load[] => [
      loadOf(`${name} alone`, kind),
      loadOf(`${name} beside transactions`, kind, "random"),
      loadOf(`transactions beside ${name}`, "random", kind),
    ];
    const loads = [
      loadOf("transactions on random keys", "random"),
      loadOf("transactions with one hot key", "hot"),
      ...mixesOf("SET", "set"),
      ...mixesOf("single-key scripts", "script"),
    ];
    return { loads: await measureLoads("crossShard", loads, plan) };
  });
