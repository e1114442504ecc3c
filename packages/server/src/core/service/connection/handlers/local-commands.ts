import { assert } from "../../../base/index.ts";
import {
  allCommands,
  type CommandSpec,
  findSubcommand,
  hasIndexHandler,
  isDivisible,
  type NodeHandler,
  type NodeHandlers,
  noEffectError,
  proxyCommands,
  type Reply,
  searchCommands,
} from "../../../execution/commands/index.ts";
import { adminHandlers, type ClientStatisticsSource } from "../../admin/index.ts";
import { pubsubHandlers } from "../../pubsub/index.ts";
import { type Spelling, withSubcommand } from "../../statistics/index.ts";
import { trackingHandlers } from "../../tracking/index.ts";
import { subcommandOrArityError } from "../checks/index.ts";
import { PendingLocalCommand } from "../requests/index.ts";
import type { Client, SharedState } from "../state/index.ts";
import { AllNodes } from "./all-nodes.ts";
import { authHandlers } from "./auth.ts";
import { awaitCommand } from "./await.ts";
import { changeIndexHandlers } from "./change-index.ts";
import { clientHandlers } from "./client.ts";
import { connectionHandlers } from "./connection.ts";
import { cursorHandlers } from "./cursor.ts";
import { hidingCluster } from "./hidden-cluster.ts";
import { migrate } from "./migrate.ts";
import { NOT_A_PROXY, via } from "./proxied-client.ts";
import { ProxyView } from "./proxy-view.ts";
import { clusterCheckHandlers } from "./redis-cli-cluster-check.ts";
import { syncHandlers } from "./sync.ts";

/** The local commands that only report, so that an exception in them leaves nothing half changed. */
const REPORTS = /^(info|role|command|pubsub)\b|\|(get|getuser|list|info|dryrun|slots|shards|nodes|stats)$/;

/** The commands whose own handlers reply according to `respPortMode`. Clients remember such replies. */
const SHOWS_MODE: ReadonlySet<string> = new Set([
  "hello",
  "info",
  "role",
  "config|get",
  "config|set",
  "config|rewrite",
]);
const MODE_UNKNOWN = noEffectError(
  "LOADING",
  "the node has just joined and does not have the cluster's settings yet. Try again",
);

/**
 * Executes and times the commands that run in a handler on this node. Those are the commands without an opcode, and
 * also blocking commands and multi-key commands that are split by shard.
 */
export class LocalCommands {
  readonly #shared: SharedState;
  readonly #handlers: ReadonlyMap<CommandSpec, NodeHandler<Client>>;

  constructor(shared: SharedState, clients: ClientStatisticsSource) {
    const { node, serverInfo, access, settings, clusterParameters, slow, sinceReset, pubsub, primary, tracking } =
      shared;
    const admin = adminHandlers({
      node,
      serverInfo,
      access,
      settings,
      clusterParameters,
      slow,
      sinceReset,
      pubsub,
      primary,
      tracking,
      clients,
    });
    const keyspace = shared.dispatcher.handlers;
    const view = new ProxyView(shared);
    this.#shared = shared;
    const handlers = bySpec({
      ...connectionHandlers(shared),
      ...clientHandlers(shared),
      ...trackingHandlers(shared),
      ...authHandlers(shared),
      ...syncHandlers(shared),
      ...changeIndexHandlers(shared),
      ...cursorHandlers(shared),
      "sherd.await": (args, client) => awaitCommand(args, client, shared),
      "sherd.via": (args, client) => via(args, client, shared),
      "sherd.for": () => NOT_A_PROXY,
      "sherd.view": (args, client) => view.handle(args, client),
      migrate: (args, client) => migrate(args, client, shared),
      ...pubsubHandlers(pubsub, node),
      ...admin,
      ...keyspace,
      ...clusterCheckHandlers(admin, keyspace),
    });
    // A node answers its peers whatever its own mode is.
    const allNodes = new AllNodes(shared, clients);
    for (const [spec, handler] of handlers) {
      const asSingle = allNodes.extend(spec.name, hidingCluster(spec, handler));
      if (asSingle === handler && !SHOWS_MODE.has(spec.name)) continue;
      handlers.set(spec, (args, client) => {
        const mode = serverInfo.respPortMode;
        if (mode === undefined && !client.isOnClusterPort) return MODE_UNKNOWN;
        return (mode === "single" || allNodes.coversInEveryMode(spec.name, args) ? asSingle : handler)(args, client);
      });
    }
    this.#handlers = handlers;
  }

  /** Returns the reply, or a `PendingLocalCommand` if the handler will reply later. */
  execute(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    client: Client,
    spelling: Spelling,
  ): Reply | PendingLocalCommand {
    const name = args[0];
    const subcommand = spec.subcommands === undefined || name === undefined ? undefined : findSubcommand(spec, name);
    const named = subcommand ?? spec;
    const error = subcommandOrArityError(spec, args);
    if (error === undefined) {
      if (subcommand === undefined) return this.#timed(spec, args, client, spelling);
      return this.#timed(subcommand, args.slice(1), client, withSubcommand(spelling, spec, name as Uint8Array));
    }
    this.#shared.commandEvents.onCommand(client, spec, args, error);
    return this.#shared.countRejected(named, error);
  }

  #run(spec: CommandSpec, args: readonly Uint8Array[], client: Client): ReturnType<NodeHandler<Client>> {
    try {
      return (this.#handlers.get(spec) as NodeHandler<Client>)(args, client);
    } catch (error) {
      if (!REPORTS.test(spec.name) || spec.repliesAsync === true) throw error;
      return this.#shared.node.exceptions.contain(error, "read", spec.name);
    }
  }

  /** Commands with the `fast` flag, such as PING, are counted without reading the clock. */
  #timed(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    client: Client,
    spelling: Spelling,
  ): Reply | PendingLocalCommand {
    const { timer } = this.#shared;
    // `CommandIntake` recorded the container command, but CLIENT LIST shows the subcommand.
    if (spec.family !== "proxy") client.lastCommand = spec;
    const fromUs = spec.flags.includes("fast") ? undefined : timer.nowUs();
    this.#shared.commandEvents.onStart(client, spec, args);
    const result = this.#run(spec, args, client);
    this.#shared.commandEvents.onCommand(client, spec, args, result);
    const command = { spec, args, spelling, owner: client };
    if ("type" in result) {
      timer.completedLocally(command, result, fromUs === undefined ? 0 : timer.sinceUs(fromUs));
      return result;
    }
    if (result.reply === undefined)
      return new PendingLocalCommand(result, command, fromUs ?? timer.nowUs(), client.loadGuard.stamp);
    timer.countLocal(spec, result.reply);
    return result.reply;
  }
}

/** These work like the commands of transactions and sessions, which have no handlers either. */
const STARTED_BY_INTAKE: ReadonlySet<CommandSpec> = new Set([
  proxyCommands.round,
  proxyCommands.openSlot,
  proxyCommands.closeSlot,
  proxyCommands.cancelSlot,
  ...Object.values(searchCommands).filter((spec) => !hasIndexHandler(spec)),
]);

/** Indexes the handlers by spec, and asserts that every local command in the command table has one. */
function bySpec(byName: NodeHandlers<Client>): Map<CommandSpec, NodeHandler<Client>> {
  const handlers = new Map<CommandSpec, NodeHandler<Client>>();
  for (const container of allCommands) {
    for (const spec of [container, ...(container.subcommands ?? [])]) {
      if (spec.opcode !== 0 && !isDivisible(spec) && spec.blocks === undefined) continue;
      if (spec.family === "transactions" || spec.family === "sessions" || STARTED_BY_INTAKE.has(spec)) continue;
      const handler = byName[spec.name] ?? (spec.name.endsWith("|help") ? () => help(container) : undefined);
      assert(handler !== undefined || spec.subcommands !== undefined, `${spec.name} has a handler`);
      if (handler !== undefined) handlers.set(spec, handler);
    }
  }
  return handlers;
}

const simple = (text: string): Reply => ({ type: "simple", text });

function help(container: CommandSpec): Reply {
  const lines = [`${container.name.toUpperCase()} <subcommand> [<arg> ...]. Subcommands are:`];
  for (const spec of container.subcommands ?? []) {
    lines.push(spec.syntax.slice(container.name.length + 1), `    ${spec.summary}`);
  }
  return { type: "array", items: lines.map(simple) };
}
