import {
  AsyncReply,
  NOT_AN_INTEGER,
  type NodeHandlers,
  OK,
  parseInt64,
  type Reply,
  SYNTAX_ERROR,
  word,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import type { Caller } from "./sources.ts";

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
    "sherd.standby|demote"([option, ...rest], client) {
      if (option !== undefined)
        return rest.length === 0 && word(option) === "dryrun" ? node.readOnly.checkDemotion() : SYNTAX_ERROR;
      return replyLater(client, (done) => {
        client.sparedUpTo = Number.POSITIVE_INFINITY;
        node.readOnly.demote((reply) => {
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
