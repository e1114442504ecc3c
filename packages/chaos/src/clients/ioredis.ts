import { Violation } from "@sherd/sim/world";
import { Cluster, ReplyError } from "ioredis";
import { classifyError, type Value } from "./caller.ts";
import { type ClusterLibrary, CONNECT_TIMEOUT_MS, type Seed } from "./cluster-caller.ts";
import { symptomOf } from "./symptoms.ts";

/** Delay between attempts to reach any node of the cluster. */
const RETRY_MS = 200;

/**
 * ioredis, as a third-party client that knows nothing about sherd. It retries TRYAGAIN and CLUSTERDOWN by itself. By
 * default it also resends unanswered commands after a lost connection. That is disabled here, because such a command
 * could take effect twice.
 *
 * While ioredis cannot reach any node, it queues commands indefinitely and tries only its startup nodes. If all nodes
 * have moved, it would wait forever, so the retry strategy updates the startup nodes, as service discovery would.
 */
export const ioredis: ClusterLibrary<Cluster> = {
  name: "ioredis",

  connect(seeds, replyTimeoutMs) {
    const cluster = new Cluster([...seeds()], {
      retryDelayOnFailover: 0,
      clusterRetryStrategy(this: unknown) {
        (this as { startupNodes: readonly Seed[] }).startupNodes = seeds();
        return RETRY_MS;
      },
      redisOptions: {
        autoResendUnfulfilledCommands: false,
        maxRetriesPerRequest: 0,
        commandTimeout: replyTimeoutMs,
        connectTimeout: CONNECT_TIMEOUT_MS,
      },
    });
    // Each command gets its own error. This listener only keeps the emitter from throwing.
    cluster.on("error", () => {});
    return cluster;
  },

  async call(cluster, _key, [name, ...args]) {
    try {
      return { outcome: "done", value: (await cluster.call(name as string, ...args)) as Value };
    } catch (error) {
      if (error instanceof ReplyError) return classifyError((error as Error).message);
      const symptom = symptomOf(error);
      if (symptom === undefined) throw new Violation("only expected errors are returned", `ioredis: ${String(error)}`);
      // The errors of ioredis itself do not say whether the command was sent.
      return { outcome: "unknown", why: `ioredis: ${(error as Error).message.split(".")[0]}`, symptom };
    }
  },

  disconnect: (cluster) => cluster.disconnect(),
};
