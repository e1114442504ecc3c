/* SHERD.VIA: what a node knows about the client behind a proxy's connection, and what it tells the proxy in return. */

import { latin1 } from "../../../base/index.ts";
import { bulkText, type ConnectionState, type Reply, SYNTAX_ERROR, word } from "../../../execution/commands/index.ts";
import { originalIdOf } from "../../../replication/cluster/index.ts";
import type { Client, SharedState } from "../state/index.ts";
import { commandsToRestore } from "./proxied-state.ts";

const TOKEN = /^[0-9a-z]{8,64}$/;
const ADDRESS = /^([\d.]{7,15}|\[[\w:.%]{2,64}\]):(\d{1,5})$/;
const LOOPBACK = /^(127\.|\[::1\])/;
/** Longer arguments match neither pattern, and are not decoded. */
const ARGUMENT_BYTES_MAX = 80;

const textOf = (arg: Uint8Array | undefined): string =>
  arg === undefined || arg.length > ARGUMENT_BYTES_MAX ? "" : latin1(arg);

export function via([given, ...options]: readonly Uint8Array[], client: Client, shared: SharedState): Reply {
  const token = textOf(given);
  let { address, needsPassword } = client;
  for (let at = 0; at < options.length; at += 1) {
    const option = word(options[at] as Uint8Array);
    if (option === "password") {
      needsPassword = true;
      continue;
    }
    // The client has written over an earlier connection. A script or a move of slots may have taken that to any shard.
    if (option === "written") {
      for (const { group } of shared.node.map.shards) client.recordWrite(group);
      continue;
    }
    at += 1;
    const [, host, port] = ADDRESS.exec(textOf(options[at])) ?? [];
    if (option !== "address" || host === undefined) return SYNTAX_ERROR;
    // A loopback address would not say on which host the client runs. It is the proxy's host.
    address = `${LOOPBACK.test(host) ? client.socket.remoteAddress.replace(/:\d+$/, "") : host}:${port}`;
  }
  if (!TOKEN.test(token)) return SYNTAX_ERROR;
  client.proxyToken = token;
  client.address = address;
  client.needsPassword = needsPassword;
  if (needsPassword && client.user?.nopass === true) client.user = undefined;
  return bulkText(JSON.stringify(stateOf(token, client, shared)));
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
  };
}
