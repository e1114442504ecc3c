import { encodeCommand } from "@sherd/client/protocol";
import { shown } from "../../../server/src/core/execution/commands/testing/rows.ts";
import { ClientConnection } from "../workload/connection.ts";
import type { Scenario } from "./scenario.ts";

/** Sends the commands to a node, and returns the last reply. */
export function ask(scenario: Scenario, node: number, ...commands: readonly (string | readonly string[])[]): string {
  const { world, cluster } = scenario;
  const replies: string[] = [];
  const connection = ClientConnection.open(world, world.random.stream("clients"), cluster.hosts[node]!, false, {
    onReply: (reply) => void replies.push(shown(reply)),
    onBroken: () => undefined,
  })!;
  for (const command of commands) {
    const [name = "", ...args] = typeof command === "string" ? command.split(" ") : command;
    connection.send(encodeCommand([name, ...args]));
  }
  scenario.waitUntil("all replies", () => replies.length === commands.length);
  connection.close();
  return replies.at(-1)!;
}
