import { latin1Bytes } from "sherd/core/base";
import {
  array,
  type CommandSpec,
  commandByName,
  INDETERMINATE,
  integer,
  NEEDS_COORDINATOR,
  NIL_ARRAY,
  observing,
  type Reply,
} from "sherd/core/execution/commands";
import type { Request } from "sherd/core/node";
import { BlockedClients, Offers } from "sherd/core/replication/replica";
import { IDLE_WORKERS } from "../idle-workers/index.ts";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

type Run = NonNullable<CommandSpec["run"]>;

const LLEN = commandByName(latin1Bytes("llen")) as CommandSpec;

/** Rewrites, with `change`, the reads that a probe sends to the shards. */
const probes = (change: (request: Request) => Partial<Request>): Sabotage => ({
  node: (node) =>
    replaceMethods(node, {
      execute: (request) =>
        node.execute(
          [observing.probe, observing.confirm].includes(request.spec) ? { ...request, ...change(request) } : request,
        ),
    }),
});

/** Wraps the handler of those reads, if the client's node leads the shard. */
const lookups = (change: (run: Run) => Run): Sabotage =>
  probes(({ spec }) => ({ spec: { ...spec, run: change(spec.run as Run) } }));

const withoutLastChange = (reply: Reply): Reply =>
  reply.type === "array" ? array(reply.items.with(1, integer(0))) : reply;

export const idleWorkerBugs: readonly Bug[] = withProfile(IDLE_WORKERS, [
  {
    name: "idle-pop-logged",
    what: "a blocking pop is sent although its probe has found no key",
    make: () => probes((request) => ({ complete: () => request.complete(NEEDS_COORDINATOR) })),
    breaks: "an idle worker causes no log entry",
  },
  {
    name: "wait-trusts-pop-probe",
    what: "a leader assumes that a list is still empty when a client begins to wait for it",
    make: () =>
      patched(BlockedClients, (original) => ({
        add(...args) {
          const restore = patched({ prototype: LLEN }, () => ({ run: () => integer(0) })).patch?.();
          original.add.apply(this, args);
          restore?.();
        },
      })),
    breaks: "no client stays blocked while its key has an element",
  },
  {
    name: "pop-probe-misses-own-write",
    what: "a follower answers the probe of a blocking pop before it has applied the connection's earlier write",
    make: () => probes(() => ({ allowStale: true })),
    breaks: ["collections and scripts behave as in Redis", "a read waits until the leadership is confirmed"],
  },
  {
    name: "pop-probe-ignores-locks",
    what: "the probe of a blocking pop reads a key that a cross-shard batch has locked",
    make: () =>
      lookups((run) => (context, slot, args) => run(Object.assign(context, { locks: undefined }), slot, args)),
    breaks: "collections and scripts behave as in Redis",
  },
  {
    name: "pop-probe-ignores-log-time",
    what: "the probe of a blocking pop takes a key for expired by the leader's clock alone",
    make: () =>
      lookups((run) => (context, slot, args) => {
        const reply = run(context, slot, args);
        Object.assign(context, { awaitsLogTime: false });
        return reply;
      }),
    breaks: "an expired key never reappears",
  },
  {
    name: "pop-probe-not-atomic",
    what: "the probe of a blocking pop does not notice that a key has changed between its rounds",
    make: () => probes((request) => ({ complete: (reply) => request.complete(withoutLastChange(reply)) })),
    breaks: "collections and scripts behave as in Redis",
  },
  {
    name: "late-pop-denied",
    what: "a blocking command that the coordinator has not answered counts as having found nothing",
    make: () => ({
      node: (node) =>
        replaceMethods(node, {
          coordinate(request, reason) {
            const complete = (reply: Reply): void => request.complete(reply === INDETERMINATE ? NIL_ARRAY : reply);
            node.coordinate(request.spec.blocks === undefined ? request : { ...request, complete }, reason);
          },
        }),
    }),
    breaks: "blocked clients get each element once",
  },
  {
    name: "overtaken-offer-not-released",
    what: "a leader ignores that a client declines its offer, if another client's pop has overtaken it",
    make: () =>
      patched(Offers, ({ release }) => ({
        release(pollId) {
          release.call(this, pollId, true);
        },
      })),
    breaks: "no client stays blocked while its key has an element",
  },
]);
