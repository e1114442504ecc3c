import { ClusterConnections } from "@sherd/client";
import { classifyClientError, classifyReply } from "./caller.ts";
import { type ClusterLibrary, CONNECT_TIMEOUT_MS } from "./cluster-caller.ts";

/** `ClusterConnections` from `@sherd/client`, which routes each command by its slot. */
export const routed: ClusterLibrary<ClusterConnections> = {
  name: "routed",

  connect: (seeds, replyTimeoutMs) =>
    new ClusterConnections({ seeds: seeds(), connection: { replyTimeoutMs, connectTimeoutMs: CONNECT_TIMEOUT_MS } }),

  async call(connections, key, args) {
    try {
      return classifyReply(await connections.call(new TextEncoder().encode(key), args));
    } catch (error) {
      return classifyClientError(error);
    }
  },

  disconnect: (connections) => connections.destroy(),
};
