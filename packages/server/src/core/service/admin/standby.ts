import { latin1 } from "../../base/index.ts";
import {
  AsyncReply,
  err,
  NOT_AN_INTEGER,
  type NodeHandlers,
  OK,
  parseInt64,
  type Reply,
  SYNTAX_ERROR,
  word,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { isOtherSite, OTHER_SITE_NODES_MAX, type RespEndpoint } from "../../replication/cluster/index.ts";
import type { Caller } from "./sources.ts";

const INVALID_NODES = err(
  `NODES takes 1 to ${OTHER_SITE_NODES_MAX} nodes of the other site; give each as a host without spaces, and then its RESP port`,
);

/** Parses `[NODES host port [host port ...]]`. */
function parseOtherSite([option, ...pairs]: readonly Uint8Array[]): RespEndpoint[] | Reply {
  if (option === undefined) return [];
  if (word(option) !== "nodes") return SYNTAX_ERROR;
  if (pairs.length === 0 || pairs.length % 2 === 1 || pairs.length > 2 * OTHER_SITE_NODES_MAX) return INVALID_NODES;
  const nodes = Array.from({ length: pairs.length / 2 }, (_, at) => ({
    host: latin1(pairs[2 * at] as Uint8Array),
    respPort: Number(parseInt64(pairs[2 * at + 1] as Uint8Array)),
  }));
  return isOtherSite(nodes) ? nodes : INVALID_NODES;
}

export function standbyHandlers(node: NodeApi): NodeHandlers<Caller> {
  /** The map version at each connection's last reply to SHERD.STANDBY. */
  const seenVersions = new WeakMap<Caller, number>();

  function replyLater(client: Caller, start: (done: (reply: Reply) => void) => void): AsyncReply {
    const asyncReply = new AsyncReply();
    start((reply) => {
      seenVersions.set(client, node.map.version);
      asyncReply.complete(reply);
    });
    return asyncReply;
  }

  return {
    "sherd.standby|begin": (_args, client) => replyLater(client, (done) => node.readOnly.beginStandby(done)),
    "sherd.standby|demote"(args, client) {
      const isDryRun = args[0] !== undefined && word(args[0]) === "dryrun";
      const otherSite = parseOtherSite(args.slice(isDryRun ? 1 : 0));
      if (!Array.isArray(otherSite)) return otherSite;
      if (isDryRun) return OK;
      return replyLater(client, (done) => {
        client.sparedUpTo = Number.POSITIVE_INFINITY;
        node.readOnly.demote(otherSite, (reply) => {
          // The connections may hear of the new map only after this reply.
          client.sparedUpTo = node.map.version;
          done(reply);
        });
      });
    },
    "sherd.standby|fence": (_args, client) => replyLater(client, (done) => node.readOnly.fence(done)),
    "sherd.standby|report"([time, option, ...rest], client) {
      const parsed = parseInt64(time as Uint8Array);
      if (parsed === undefined || parsed < 0) return NOT_AN_INTEGER;
      const isDoubtful = option !== undefined;
      if (rest.length > 0 || (isDoubtful && word(option) !== "doubtful")) return SYNTAX_ERROR;
      const timeMs = Number(parsed);
      if (timeMs === 0) return replyLater(client, (done) => node.readOnly.beginLoad(isDoubtful, done));
      const seenVersion = seenVersions.get(client) ?? node.map.version;
      return replyLater(client, (done) => node.reportStandbyTime({ timeMs, isDoubtful, seenVersion }, done));
    },
    "sherd.standby|writer"(_args, client) {
      client.isStandbyWriter = true;
      seenVersions.set(client, node.map.version);
      return OK;
    },
  };
}
