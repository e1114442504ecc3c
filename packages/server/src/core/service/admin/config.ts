import { Glob, latin1, utf8 } from "../../base/index.ts";
import {
  AsyncReply,
  bulkText,
  err,
  errorReply,
  type NodeHandlers,
  normalizeEventSetting,
  OK,
  quotedName,
  type Reply,
  SYNTAX_ERROR,
} from "../../execution/commands/index.ts";
import { type ClusterSettings, clusterSettingsOf, formatClusterSettings } from "../../replication/cluster/index.ts";
import { type AdminSources, type Caller, modeFor, seesSingleServer } from "./sources.ts";

/** Patterns are truncated to this length. No useful pattern for a setting's name is longer. */
const PATTERN_LENGTH_MAX = 128;
/** CONFIG SET waits this long for a connected node to confirm the new map. A slower one applies it when it recovers. */
const CONFIRMATION_MS_MAX = 2_000;

export const namePattern = (pattern: Uint8Array): Glob =>
  new Glob(latin1(pattern.subarray(0, PATTERN_LENGTH_MAX)).toLowerCase());

function get(args: readonly Uint8Array[], caller: Caller, { settings, node, serverInfo }: AdminSources): Reply {
  const isStandalone = modeFor(caller, serverInfo) === "standalone";
  const patterns = args.map(namePattern);
  const ofCluster = formatClusterSettings(clusterSettingsOf(node.map)).filter(([name]) =>
    patterns.some((pattern) => pattern.matches(name)),
  );
  const actual = new Map([
    ["cluster-enabled", isStandalone ? "no" : "yes"],
    ["availability-zone", node.map.nodes.get(node.id)?.zone],
  ]);
  const found = [...settings.matching(patterns), ...ofCluster]
    .sort(([left], [right]) => (left < right ? -1 : 1))
    .map(([name, value]) => [bulkText(name), bulkText(actual.get(name) ?? value)] as const);
  const addresses = node.map.nodes.get(node.id)?.addresses;
  // Report the port that this client is connected to.
  const port = caller.redirect ? addresses?.clusterPort : addresses?.respPort;
  if (port !== undefined && patterns.some((pattern) => pattern.matches("port"))) {
    found.push([bulkText("port"), bulkText(String(port))]);
  }
  return { type: "map", entries: found };
}

/** Whether the parameters that this client sets are stored for all nodes. */
const setsAllNodes = (caller: Caller, { serverInfo, node }: AdminSources): boolean =>
  seesSingleServer(caller, serverInfo) && node.requestLimits.rules.sharesNodeParameters;

function set(args: readonly Uint8Array[], caller: Caller, sources: AdminSources): Reply | AsyncReply {
  const { settings, clusterParameters, slow, node, serverInfo } = sources;
  if (args.length % 2 === 1) return SYNTAX_ERROR;
  const pairs: [string, string][] = [];
  for (let at = 0; at < args.length; at += 2) {
    pairs.push([quotedName(args[at] as Uint8Array), utf8(args[at + 1] as Uint8Array)]);
  }
  const change = settings.prepare(pairs);
  if (typeof change === "string") return err(change);
  const parameters = setsAllNodes(caller, sources) ? change.parameters : undefined;
  const applyLocally = (): Reply => {
    for (const apply of change.local) apply();
    slow.trimLogs();
    if (change.parameters !== undefined && seesSingleServer(caller, serverInfo))
      node.warnRateLimited("config-set", ONLY_THIS_NODE, { parameters: Object.keys(change.parameters).join(" ") });
    return OK;
  };
  if (change.cluster === undefined && parameters === undefined) return applyLocally();
  const asyncReply = new AsyncReply();
  const complete = (reply: Reply): void => {
    if (reply !== OK) return asyncReply.complete(reply);
    if (parameters === undefined) applyLocally();
    else clusterParameters.update();
    if (change.cluster?.notifyKeyspaceEvents === undefined) whenPeersHaveMap(node, () => asyncReply.complete(OK));
    else
      node.pubsub.confirmEventSetting(CONFIRMATION_MS_MAX, (isSafe) => asyncReply.complete(isSafe ? OK : NOT_IN_FORCE));
  };
  const edit = caller.user?.onlyAddsEvents === true ? withEvents(change.cluster?.notifyKeyspaceEvents) : change.cluster;
  node.changeSettings(edit ?? {}, complete, caller.isStandbyWriter, parameters);
  return asyncReply;
}

/** Adds classes of events, and keeps those that other applications rely on. */
const withEvents =
  (added = "") =>
  ({ notifyKeyspaceEvents }: ClusterSettings): Partial<ClusterSettings> => ({
    notifyKeyspaceEvents: normalizeEventSetting(notifyKeyspaceEvents + added) as string,
  });

const NOT_IN_FORCE = errorReply(
  "INDETERMINATE",
  "the settings are stored, but a shard may still use the old notify-keyspace-events, because this node reaches no majority of its replicas; repeat the command",
);

const ONLY_THIS_NODE =
  "CONFIG SET has changed only this node, until it stops, because the cluster is below format level 10. " +
  "Finish the upgrade with `sherd cluster upgrade --finish`, and repeat the command";

/**
 * The client's next command may go to another node. The new map has been sent to all of them, and no message overtakes
 * a map, so the reply to an empty query shows that a node has it.
 */
function whenPeersHaveMap({ peerClients }: AdminSources["node"], done: () => void): void {
  if (!peerClients.ask({}, done, undefined, CONFIRMATION_MS_MAX)) done();
}

export const configHandlers = (sources: AdminSources): NodeHandlers<Caller> => ({
  "config|get": (args, client) => get(args, client, sources),
  "config|resetstat"() {
    sources.sinceReset.reset(sources.clients.counts);
    return OK;
  },
  "config|rewrite"(_, client) {
    const lines = sources.settings.unsavedLines();
    return lines.length === 0 && setsAllNodes(client, sources) ? OK : rewriteError(lines);
  },
  "config|set": (args, client) => set(args, client, sources),
});

/** Clients recognize the first words, which are those of Redis. */
function rewriteError(lines: readonly string[]): Reply {
  const advice =
    lines.length === 0
      ? "This node has no other change that a restart would undo"
      : `To keep this node's changes, put these settings into its configuration file: ${lines.join(", ")}`;
  return err(
    "The server is running without a config file that it could rewrite. Settings of the cluster are permanent " +
      `without it. ${advice} (docs/run/configuration.md)`,
  );
}
