/* SHERD.VIA: what a node knows about the client behind a proxy's connection, and what it tells the proxy in return. */

import { type GroupId, latin1 } from "../../../base/index.ts";
import {
  bulkText,
  type CommandSpec,
  type ConnectionState,
  err,
  proxyCommands,
  type Reply,
  SYNTAX_ERROR,
  word,
} from "../../../execution/commands/index.ts";
import { originalIdOf } from "../../../replication/cluster/index.ts";
import { Lane, proxiedAddressOf } from "../requests/index.ts";
import type { Client, SharedState } from "../state/index.ts";
import { commandsToRestore, laneStateOf } from "./proxied-state.ts";

const TOKEN = /^[0-9a-z]{8,64}$/;
/** Longer arguments are invalid, and are not decoded. */
const ARGUMENT_BYTES_MAX = 80;

const textOf = (arg: Uint8Array | undefined): string =>
  arg === undefined || arg.length > ARGUMENT_BYTES_MAX ? "" : latin1(arg);

export const NOT_A_PROXY: Reply = err("SHERD.FOR is for the connections of `sherd proxy`");
const NO_LANE = err("this node opens no lane now: it has too many clients, or does not know the shard");

interface Options {
  address?: string | undefined;
  needsPassword?: true;
  order?: false | "slot";
  /** It is null for a shard that this node does not know. */
  lane?: GroupId | null;
  readonly writtenShards: Set<GroupId>;
  hasWrittenAnywhere?: true;
}

function optionsOf(args: readonly Uint8Array[], client: Client, { node }: SharedState): Options | undefined {
  const shardNamed = (text: string) => node.map.shards.find(({ group }) => group === Number(text))?.group;
  const options: Options = { writtenShards: new Set() };
  for (let at = 0; at < args.length; at += 1) {
    const name = word(args[at] as Uint8Array);
    if (name !== "password" && name !== "written") at += 1;
    const value = textOf(args[at]);
    if (name === "password") options.needsPassword = true;
    // The client has written over an earlier connection. A script or a move of slots may have taken that to any shard.
    else if (name === "written") options.hasWrittenAnywhere = true;
    else if (name === "order" && /^(no|slot)$/i.test(value)) options.order = /slot/i.test(value) && "slot";
    else if (name === "lane") options.lane = shardNamed(value) ?? null;
    else if (name === "shard") {
      const shard = shardNamed(value);
      if (shard === undefined) options.hasWrittenAnywhere = true;
      else options.writtenShards.add(shard);
    } else {
      options.address = proxiedAddressOf(value, client.socket);
      if (name !== "address" || options.address === undefined) return undefined;
    }
  }
  return options;
}

export function via([given, ...rest]: readonly Uint8Array[], client: Client, shared: SharedState): Reply {
  const token = textOf(given);
  const options = optionsOf(rest, client, shared);
  if (options === undefined || !TOKEN.test(token)) return SYNTAX_ERROR;
  if (options.lane !== undefined) {
    if (options.lane === null || shared.areConnectionsScarce) return NO_LANE;
    client.lane = new Lane(options.lane, client.socket);
    client.name = `sherd-lane-${options.lane}`;
    // The lane then refuses a read of several shards, which it could otherwise split against its client's wish.
    client.atomicMultiKeyCommands = true;
  }
  for (const { group } of shared.node.map.shards)
    if (options.hasWrittenAnywhere === true || options.writtenShards.has(group)) client.recordWrite(group);
  client.proxyToken = token;
  client.address = options.address ?? client.address;
  client.proxyOrder = options.order ?? client.proxyOrder;
  client.needsPassword ||= options.needsPassword === true;
  if (client.needsPassword && client.user?.nopass === true) client.user = undefined;
  return bulkText(JSON.stringify(stateOf(token, client, shared)));
}

/**
 * Handles the parsed command if it is a proxy's SHERD.FOR, and then returns true. That has no reply, so it need not wait
 * for earlier commands. On a connection that is no lane, it only shows that the client is not idle.
 */
export function takeTag(spec: CommandSpec, { proxyToken, parser, lane }: Client): boolean {
  if (spec !== proxyCommands.for || proxyToken === undefined || parser.argCount !== spec.arity) return false;
  lane?.setOrigin(parser.arg(1));
  return true;
}

function stateOf(token: string, client: Client, { node, access, closedProxied }: SharedState): ConnectionState {
  const { tracker, orderedPipelines } = client;
  return {
    token,
    clusterId: originalIdOf(node.map),
    nodeId: node.id,
    connection: `${client.id}:${token}`,
    isDemoted: node.map.demotedAt !== undefined,
    wasClosed: closedProxied.has(token),
    needsAuthentication: !client.isAuthenticated && !access.isAnonymousAccessUnknown,
    resp: client.resp,
    isSubscribed: (client.subscriber?.total ?? 0) > 0,
    isMonitor: client.isMonitor,
    isTracking: tracker !== undefined,
    isOrdered: orderedPipelines === undefined ? undefined : orderedPipelines === true,
    closesAtGap: client.isListening || (tracker !== undefined && !tracker.acceptsFullInvalidation),
    restore: client.selectFailed ? null : commandsToRestore(client),
    isOrderedBySlot: orderedPipelines === "slot",
    lane: laneStateOf(client),
    mapVersion: node.map.version,
  };
}
