import { latin1, NODES_MAX, utf8, utf8Bytes } from "../../base/index.ts";
import { AsyncReply, bulkText, err, type NodeHandlers, OK, type Reply } from "../../execution/commands/index.ts";
import type { ChangeMembers, NodeApi } from "../../node/index.ts";
import {
  addToken,
  drainNode,
  formatJoinToken,
  type MembershipDraft,
  replaceAfter,
  replaceNode,
  setReplicaCount,
  undrainNode,
} from "../../replication/cluster/index.ts";
import type { AdminSources } from "./sources.ts";

/** No node has a longer name, so an argument can be truncated to this length before it is looked up or quoted. */
export const NODE_NAME_BYTES_MAX = 255;
/** The lifetime of a join token. It leaves time to copy the token to another host and start the node there. */
const TOKEN_MS = 24 * 60 * 60 * 1_000;
const TOKEN_BYTES = 26;
const OLD_TOKEN_DIGITS = 40;

const textOf = (name: Uint8Array | undefined): string =>
  utf8((name ?? new Uint8Array(0)).subarray(0, NODE_NAME_BYTES_MAX));

function change(node: NodeApi, make: ChangeMembers, done: Reply = OK): AsyncReply {
  const asyncReply = new AsyncReply();
  node.changeMembers(make, (reply) => asyncReply.complete(reply === OK ? done : reply));
  return asyncReply;
}

/** Changes all of the named nodes, or none if one change is refused. */
function changeNodes(
  node: NodeApi,
  args: readonly Uint8Array[],
  changeNode: (draft: MembershipDraft, name: string) => string | undefined,
): AsyncReply | Reply {
  if (args.length > NODES_MAX) return err(`a cluster has at most ${NODES_MAX} nodes`);
  const names = args.map(textOf);
  return change(node, (draft) => {
    for (const name of names) {
      const refusal = changeNode(draft, name);
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  });
}

function joinToken({ node, access, serverInfo }: AdminSources): AsyncReply {
  const random = Array.from(access.secrets.randomBytes(TOKEN_BYTES), (byte) => byte.toString(16).padStart(2, "0")).join(
    "",
  );
  const nowMs = serverInfo.wallMs();
  const token =
    node.map.peerSecret === undefined ? random.slice(0, OLD_TOKEN_DIGITS) : formatJoinToken(nowMs + TOKEN_MS, random);
  const kept = { hash: access.secrets.sha256Hex(utf8Bytes(token)), untilMs: nowMs + TOKEN_MS };
  return change(node, (draft) => addToken(draft, kept, nowMs), bulkText(latin1(utf8Bytes(token))));
}

/** The commands that change the membership, which `sherd cluster` sends. Replicas then move in the background. */
export function memberHandlers(sources: AdminSources): NodeHandlers<unknown> {
  const { node } = sources;
  return {
    "cluster|drain-node": (names) => changeNodes(node, names, (draft, name) => drainNode(draft, name, "drained")),
    "cluster|fill-node": (names) => changeNodes(node, names, undrainNode),
    "cluster|join-token": () => joinToken(sources),
    "cluster|remove-node": (names) => changeNodes(node, names, (draft, name) => drainNode(draft, name, "removed")),
    "cluster|replace-after": ([seconds]) => {
      const text = textOf(seconds);
      if (text === "off") return change(node, (draft) => replaceAfter(draft, undefined));
      const ms = /^\d{1,9}$/.test(text) ? Number(text) * 1_000 : Number.NaN;
      return change(node, (draft) => replaceAfter(draft, ms));
    },
    "cluster|replace-node": (names) =>
      changeNodes(node, names, (draft, name) => replaceNode(draft, name, (id) => id === node.id || node.isUp(id))),
    "cluster|set-replicas": ([count]) => {
      const text = textOf(count);
      return change(node, (draft) => setReplicaCount(draft, /^\d+$/.test(text) ? Number(text) : Number.NaN));
    },
  };
}
