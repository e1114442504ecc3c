import { drawAwayMs, type Fault, fault } from "./fault.ts";
import { crash } from "./process-faults.ts";

const SHUTDOWN_MS = [1, 800] as const;

/**
 * Operator actions on a running cluster. They are not faults, but must be equally safe at any moment, so they are
 * scheduled like faults. Membership changes are in `members.ts`.
 */
export const operatorActions: Readonly<Record<string, Fault>> = {
  /** The node transfers all its leaderships. `heir` indexes the other members of each group, modulo their number. */
  "transfer leader": fault<{ node: string; heir: number }>({
    draw: (random, { nodes }) => ({ node: random.pick(nodes), heir: random.below(nodes.length) }),
    inject(context, { node: name, heir }) {
      const { process, node } = context.host(name);
      if (node === undefined) return false;
      process?.run(() => {
        for (const replica of node.replicas()) {
          if (!replica.leads) continue;
          const others = node.raft.progress(replica.group).filter(({ peer }) => peer !== replica.id);
          const to = others[heir % Math.max(1, others.length)];
          if (to !== undefined) node.raft.transferLeader(replica.group, to.peer);
        }
        node.env.requestIteration();
      });
      return true;
    },
  }),

  /** A graceful shutdown, as on SIGTERM: the node transfers its leaderships and then exits. */
  shutdown: fault<{ node: string; withinMs: number; awayMs: number }>({
    draw: (random, inputs) => ({
      node: random.pick(inputs.nodes),
      withinMs: random.between(...SHUTDOWN_MS),
      awayMs: drawAwayMs(random, inputs),
    }),
    inject(context, { node, withinMs, awayMs }) {
      const host = context.host(node);
      const { process } = host;
      if (process === undefined || host.node === undefined) return false;
      process.run(() => host.node?.beginShutdown());
      context.after(withinMs, () => {
        if (process === host.process) crash(context, host, "process", awayMs);
      });
      return true;
    },
  }),
};
