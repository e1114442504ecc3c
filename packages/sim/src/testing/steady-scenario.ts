import { encodeCommand } from "@sherd/client/protocol";
import { TickClock } from "sherd/core/node";
import { onTestFinished } from "vitest";
import { shown } from "../../../server/src/core/execution/commands/testing/rows.ts";
import { patched } from "../bugs/cross-shard-bugs.ts";
import type { Sabotage, Sizes } from "../node/index.ts";
import { ClientConnection } from "../workload/connection.ts";
import { Random } from "../world/index.ts";
import { Scenario } from "./scenario.ts";

/** This outlasts the work that follows a reply. */
const SETTLE_MS = 30;

const install = (hooks: Sabotage): void => onTestFinished(hooks.patch!());

/** Three nodes with three shards, equal clocks and constant delays. Create it inside a test. */
export class SteadyScenario extends Scenario {
  constructor(hooks?: Sabotage, limits: Partial<Sizes> = {}) {
    install(patched(Random, () => ({ between: (low, high) => (low + high) / 2, chance: () => false })));
    super(1n, { sabotage: hooks, sizes: limits, shards: 3 });
  }

  stopTicks(): void {
    install(patched(TickClock, () => ({ onTimer: () => undefined })));
  }

  settle(): void {
    this.runFor(SETTLE_MS);
  }

  /** Makes the first node lead all groups. */
  gatherLeaders(): void {
    const { hosts } = this.cluster;
    for (const replica of hosts[0]!.node!.replicas()) {
      const { node, process } = hosts.find((host) => host.node!.replicaOf(replica.group)!.leads)!;
      process!.run(() => {
        node!.raft.transferLeader(replica.group, replica.id);
        node!.requestIteration();
      });
      this.waitUntil("the transfer", () => replica.leads);
    }
    this.settle();
  }

  /** `ask` waits for the reply, and `send` does not. */
  connect(node: number): { send(command: string): void; ask(command: string): string } {
    const { world, cluster } = this;
    const replies: string[] = [];
    const connection = ClientConnection.open(world, world.random.stream("clients"), cluster.hosts[node]!, false, {
      onReply: (reply) => void replies.push(shown(reply)),
      onBroken: () => undefined,
    })!;
    const send = (command: string): void => connection.send(encodeCommand(command.split(" ") as [string, ...string[]]));
    const ask = (command: string): string => {
      send(command);
      this.waitUntil(`the reply to ${command}`, () => replies.length > 0);
      return replies.shift()!;
    };
    return { send, ask };
  }
}
