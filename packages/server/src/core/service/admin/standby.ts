import { AsyncReply, NOT_AN_INTEGER, type NodeHandlers, OK, parseInt64 } from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import type { Caller } from "./sources.ts";

function switchTo(step: keyof NodeApi["readOnly"], { readOnly }: NodeApi): AsyncReply {
  const asyncReply = new AsyncReply();
  readOnly[step]((reply) => asyncReply.complete(reply));
  return asyncReply;
}

export const standbyHandlers = (node: NodeApi): NodeHandlers<Caller> => ({
  "sherd.standby|begin": () => switchTo("beginStandby", node),
  "sherd.standby|fence": () => switchTo("fence", node),
  "sherd.standby|report"([time]) {
    const timeMs = parseInt64(time as Uint8Array);
    if (timeMs === undefined || timeMs < 0) return NOT_AN_INTEGER;
    node.reportStandbyTime(Number(timeMs));
    return OK;
  },
  "sherd.standby|writer"(_args, client) {
    client.isStandbyWriter = true;
    return OK;
  },
});
