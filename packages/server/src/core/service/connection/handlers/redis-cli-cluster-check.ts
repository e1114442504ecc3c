import { assert } from "../../../base/index.ts";
import type { NodeHandler, NodeHandlers } from "../../../execution/commands/index.ts";
import type { KeyspaceClient } from "../../keyspace/index.ts";
import type { Client } from "../state/index.ts";

/** The commands of `redis-cli --cluster check`, which it sends in this order with nothing in between. */
const STEPS = ["info", "cluster|nodes", "dbsize"] as const;
type Step = (typeof STEPS)[number];

/** Tracks how far one client has got in that sequence. */
class ClusterCheck {
  #done = 0;
  /** The client's command count at the latest step. */
  #command = 0;

  /**
   * Records a step, which is the client's command number `command`. Returns true if the step completes the sequence.
   */
  take(step: Step, command: number): boolean {
    const inRow = step === STEPS[this.#done] && (this.#done === 0 || command === this.#command + 1);
    // A command that breaks the sequence may start a new one.
    this.#done = inRow ? this.#done + 1 : Number(step === STEPS[0]);
    this.#command = command;
    if (this.#done < STEPS.length) return false;
    this.#done = 0;
    return true;
  }
}

/**
 * Makes `redis-cli --cluster check` and `redis-cli --cluster info` count keys correctly.
 *
 * Both send INFO, CLUSTER NODES and DBSIZE to the given node. They then send DBSIZE to all other nodes, and add up the
 * results. On the RESP port, DBSIZE counts the whole cluster, so the other nodes' keys would be counted twice. These
 * wrappers detect that sequence of three commands, and make its DBSIZE count only this node's share of the keys.
 */
export function clusterCheckHandlers(
  admin: NodeHandlers<Client>,
  keyspace: NodeHandlers<KeyspaceClient>,
): NodeHandlers<Client> {
  const checks = new WeakMap<Client, ClusterCheck>();
  const take = (step: Step, client: Client): boolean => checks.get(client)?.take(step, client.commands) === true;
  const [info, nodes, size] = [admin["info"], admin["cluster|nodes"], keyspace["dbsize"]];
  assert(
    info !== undefined && nodes !== undefined && size !== undefined,
    "INFO, CLUSTER NODES and DBSIZE have handlers",
  );
  const first: NodeHandler<Client> = (args, client) => {
    if (!checks.has(client)) checks.set(client, new ClusterCheck());
    take("info", client);
    return info(args, client);
  };
  return {
    info: first,
    "cluster|nodes"(args, client) {
      take("cluster|nodes", client);
      return nodes(args, client);
    },
    dbsize(args, client) {
      const { allowStale, database } = client;
      return size(args, take("dbsize", client) ? { redirect: true, allowStale, database } : client);
    },
  };
}
