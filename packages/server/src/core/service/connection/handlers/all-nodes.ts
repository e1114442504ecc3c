import { latin1, latin1Bytes, type NodeId } from "../../../base/index.ts";
import {
  AsyncReply,
  err,
  errorReply,
  type NodeHandler,
  noEffectError,
  type Reply,
} from "../../../execution/commands/index.ts";
import { CLIENT_QUERY_MS_MAX } from "../../../node/index.ts";
import type { ClientStatisticsSource } from "../../admin/index.ts";
import type { Client, SharedState } from "../state/index.ts";
import { ALL_NODES_COMMANDS, type AllNodesCommand, type Part, partOf } from "./all-nodes-commands.ts";

/** Peers answer without admission control, and a reply can have megabytes, so only a few queries run at a time. */
const QUERIES_IN_FLIGHT_MAX = 4;
/** With JSON's escapes, the query still fits into a frame. */
const ARGUMENT_BYTES_MAX = 1024 * 1024;
const NAMES_SHOWN_MAX = 8;

const ADVICE = "On the cluster port, this command covers only one node";
const incomplete = (reason: string): string => `Not all clients can be reached: ${reason}. ${ADVICE}`;
const IN_TRANSACTION = err("this command asks all nodes, which a transaction cannot wait for; send it separately");
const TOO_LARGE = err(`the arguments exceed ${ARGUMENT_BYTES_MAX} bytes; send several commands`);
const WAITED_TOO_LONG = noEffectError("TRYAGAIN", `Earlier commands are still waiting for other nodes. ${ADVICE}`);

interface Call {
  readonly name: string;
  readonly command: AllNodesCommand;
  readonly args: readonly Uint8Array[];
  readonly client: Client;
  readonly startByMs: number;
  readonly reply: AsyncReply;
}

/** Runs PUBSUB, CLIENT and CONFIG RESETSTAT on all nodes and merges the replies, for a client that sees a single server. */
export class AllNodes {
  readonly #shared: SharedState;
  readonly #clients: ClientStatisticsSource;
  /** Oldest first. Each connection has at most one. */
  readonly #waiting = new Set<Call>();
  #inFlight = 0;

  constructor(shared: SharedState, clients: ClientStatisticsSource) {
    this.#clients = clients;
    this.#shared = shared;
    shared.node.peerClients.answerWith((query) => (Array.isArray(query) ? this.#answer(query) : undefined));
  }

  /** Returns the command's handler for `respPortMode: single`, and for the calls that `coversInEveryMode`. */
  extend(name: string, local: NodeHandler<Client>): NodeHandler<Client> {
    const command = ALL_NODES_COMMANDS.get(name);
    if (command === undefined) return local;
    return (args, client) => {
      if (client.isOnClusterPort && !this.coversInEveryMode(name, args)) return local(args, client);
      if (command.rule !== undefined && !this.#shared.node.requestLimits.rules[command.rule])
        return local(args, client);
      if (client.isInExec) return IN_TRANSACTION;
      if (args.reduce((bytes, arg) => bytes + arg.length, 0) > ARGUMENT_BYTES_MAX) return TOO_LARGE;
      const reply = new AsyncReply(() => void this.#waiting.delete(call));
      const startByMs = this.#shared.nowMs + CLIENT_QUERY_MS_MAX;
      const call: Call = { name, command, args: args.map((arg) => arg.slice()), client, startByMs, reply };
      this.#waiting.add(call);
      this.#startWaiting();
      return reply;
    };
  }

  coversInEveryMode(name: string, args: readonly Uint8Array[]): boolean {
    return ALL_NODES_COMMANDS.get(name)?.revokesAccess?.(args) === true;
  }

  #answer(query: readonly unknown[]): Part {
    const [name = "", ...args] = query.map(String);
    const command = ALL_NODES_COMMANDS.get(name);
    if (command === undefined) return { error: `another node does not know ${name}; upgrade all nodes` };
    return partOf(
      command.run(
        args.map((arg) => latin1Bytes(arg)),
        this.#shared,
        undefined,
        this.#clients,
      ),
    );
  }

  #startWaiting(): void {
    for (const call of this.#waiting) {
      if (this.#inFlight >= QUERIES_IN_FLIGHT_MAX) return;
      this.#waiting.delete(call);
      const reply = this.#start(call);
      if (reply === undefined) this.#inFlight += 1;
      else call.reply.complete(reply);
    }
  }

  /** Returns undefined if the reply has to wait for other nodes. */
  #start(call: Call): Reply | undefined {
    const { name, command, args, client } = call;
    const { peerClients, nowMs } = this.#shared.node;
    if (nowMs > call.startByMs) return WAITED_TOO_LONG;
    const obstacle = this.coversInEveryMode(name, args) ? undefined : peerClients.obstacle();
    if (obstacle !== undefined) return noEffectError("TRYAGAIN", incomplete(obstacle));
    const reply = command.run(args, this.#shared, client, this.#clients);
    if (reply.type === "error") return reply;
    const own = partOf(reply);
    const isWaiting = peerClients.ask([name, ...args.map(latin1)], (parts, silent) => {
      this.#inFlight -= 1;
      call.reply.complete(this.#merge(call, [own, ...(parts as readonly Part[])], silent));
      this.#startWaiting();
    });
    return isWaiting ? undefined : this.#merge(call, [own], new Set());
  }

  #merge({ name, command, args, client }: Call, parts: readonly Part[], silentNodes: ReadonlySet<NodeId>): Reply {
    const { map, peerClients } = this.#shared.node;
    if (this.coversInEveryMode(name, args) && (parts.length < map.nodes.size || peerClients.obstacle() !== undefined))
      return this.#missedNodes(silentNodes);
    const [silent] = silentNodes;
    const obstacle =
      silent === undefined
        ? peerClients.obstacle()
        : `node ${map.nodes.get(silent)?.name ?? silent} has not replied within ${CLIENT_QUERY_MS_MAX} ms`;
    if (obstacle !== undefined) {
      const text = incomplete(obstacle);
      return command.hasEffect === true ? errorReply("INDETERMINATE", text) : noEffectError("TRYAGAIN", text);
    }
    const failed = parts.find((part) => typeof part === "object" && "error" in part);
    return failed === undefined ? command.merge(parts, args, client) : err(failed.error);
  }

  /** A node without a link has usually stopped, but it may be running behind a partition, with its clients. */
  #missedNodes(silent: ReadonlySet<NodeId>): Reply {
    const { node } = this.#shared;
    const names = [...node.map.nodes.values()]
      .filter(({ id }) => id !== node.id && (silent.has(id) || !node.isUp(id)))
      .map(({ name }) => name);
    const shown = names.slice(0, NAMES_SHOWN_MAX).join(", ") + (names.length > NAMES_SHOWN_MAX ? " and others" : "");
    return errorReply(
      "INDETERMINATE",
      `The user's connections were closed on the nodes that replied, but may remain on ${shown || "a node that is starting or has just lost its link"}. ` +
        "A stopped node has none. Otherwise repeat the command when all nodes are reachable",
    );
  }
}
