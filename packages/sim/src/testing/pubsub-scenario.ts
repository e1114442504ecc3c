/** A cluster with scripted publishers and subscribers. */
import { encodeCommand } from "@sherd/client/protocol";
import { isKeyEventTag, isNumberedTag } from "sherd/core/replication/messages";
import { vi } from "vitest";
import { shown } from "../../../server/src/core/execution/commands/testing/rows.ts";
import type { ClusterOptions } from "../cluster.ts";
import type { SimHost } from "../node/index.ts";
import { ClientConnection } from "../workload/index.ts";
import { Scenario } from "./scenario.ts";

export type Command = string | readonly string[];

const isForSubscribers = (tag: number): boolean => isNumberedTag(tag) || isKeyEventTag(tag);

export function start(options: Partial<ClusterOptions> = {}) {
  const scenario = new Scenario(97n, {
    shards: options.shards ?? 1,
    // A node that is cut off would close its subscribers for that reason too, and sooner.
    serverInfoOf: () => ({ respPortMode: "single", closeWhenCutOff: false }),
    ...options,
  });
  const { world, cluster } = scenario;
  const open = (host: SimHost, isClusterPort = false) => {
    const replies: string[] = [];
    const send = (...commands: Command[]): void => {
      for (const one of commands) connection.send(encodeCommand(typeof one === "string" ? one.split(" ") : one));
    };
    const take = (count: number): string[] => {
      scenario.waitUntil("the replies", () => replies.length >= count, { msMax: 20_000 });
      return replies.splice(0, count);
    };
    const ask = (...commands: Command[]): string => {
      send(...commands);
      return take(commands.length).at(-1) as string;
    };
    const client = { replies, send, take, ask, isClosed: false };
    const connection = ClientConnection.open(world, world.random.stream("clients"), host, isClusterPort, {
      onReply: (reply) => void replies.push(shown(reply).replace(/^\["message" "c" "(.*)"\]$/s, "$1")),
      onBroken: () => undefined,
      onClosed: () => void (client.isClosed = true),
      onDestroyed: () => void (client.isClosed = true),
    })!;
    return client;
  };
  const subscribe = (host: SimHost) => {
    const client = open(host);
    client.ask("SUBSCRIBE c");
    return client;
  };
  const elapsedMs = (run: () => void): number => {
    const fromMs = world.nowMs;
    run();
    return world.nowMs - fromMs;
  };
  const leader = scenario.leader();
  const [second, third] = scenario.others(leader) as [SimHost, SimHost];
  return { scenario, cluster, leader, second, third, open, subscribe, elapsedMs };
}

/** The host loses, or gets late, the pub/sub messages and keyspace events that `from` sends. Raft is not affected. */
export function intercept(
  host: SimHost,
  from: SimHost,
  delay?: (deliver: () => void) => void,
  isAffected = isForSubscribers,
) {
  const { peerEvents } = host.node!.components;
  const onMessage = peerEvents.onMessage.bind(peerEvents);
  return vi.spyOn(peerEvents, "onMessage").mockImplementation((sender, bytes) => {
    if (sender !== from.info.id || !isAffected(bytes[0]!)) return onMessage(sender, bytes);
    const copy = bytes.slice();
    delay?.(() => host.process?.run(() => onMessage(sender, copy)));
  });
}

export const kill = (host: SimHost): void => host.process?.crash("process");
