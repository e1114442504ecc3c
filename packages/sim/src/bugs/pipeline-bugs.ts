import { isLoggedRead, LOGGED_READ_WORK_BYTES_MAX, NIL, observing } from "sherd/core/execution/commands";
import { NO_PIPELINE } from "sherd/core/execution/state-machine";
import type { Node, Request } from "sherd/core/node";
import { LocalReads } from "sherd/core/replication/routing";
import { InFlightRequest, SEVERAL_SHARDS, ShardOrder } from "sherd/core/service/connection";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";
import { provoked } from "./overlap-bugs.ts";

/** With SHERD.OPTION and without MULTI, the only clients over several shards are those that send deep pipelines. */
const PIPELINES = { profile: "transactions", workloads: ["pipelines"], startsNew: true } as const;

const onExecute = (execute: (node: Node, request: Request) => void): Sabotage => ({
  node: (node) => replaceMethods(node, { execute: (request) => execute(node, request) }),
});

/** `ShardOrder` does not see these requests, so that nothing waits for them. */
function uncounted(which: (request: InFlightRequest, order: ShardOrder) => boolean): Sabotage {
  const hidden = new WeakSet<InFlightRequest>();
  return patched(ShardOrder, (original) => ({
    started(request) {
      if (which(request, this)) hidden.add(request);
      else original.started.call(this, request);
    },
    completed(request) {
      if (!hidden.delete(request)) original.completed.call(this, request);
    },
    moveToCoordinator(request) {
      if (hidden.delete(request)) original.started.call(this, request);
      original.moveToCoordinator.call(this, request);
    },
  }));
}

function runOnlyByLeader(): Sabotage {
  const nodes = new WeakMap<object, Node>();
  return {
    node(node, { process }) {
      nodes.set(process, node);
      return node;
    },
    commands: (commandOf, _wallMs, at) => (opcode) => {
      const spec = commandOf(opcode);
      const run = spec?.run;
      if (spec === undefined || run === undefined || !isLoggedRead(spec)) return spec;
      return {
        ...spec,
        run(context, slot, args) {
          const node = nodes.get(at.process);
          const group = node?.shardOf(slot);
          // Only the coordinator's context has `databases`.
          const isOnShard = context.databases === undefined && group !== undefined;
          return isOnShard && node?.replicaOf(group)?.leads === false ? NIL : run(context, slot, args);
        },
      };
    },
  };
}

/** The replica of every other node has cold pages, as a follower has that serves no reads. */
function limitDependsOnCache(): Sabotage {
  return {
    commands: (commandOf, _wallMs, at) => (opcode) => {
      const spec = commandOf(opcode);
      const run = spec?.run;
      if (spec === undefined || run === undefined || !isLoggedRead(spec) || spec.duration === "lookup") return spec;
      const missBytes = /[13579]$/.test(at.process.name) ? LOGGED_READ_WORK_BYTES_MAX / 2 : 0;
      return { ...spec, run: (context, slot, args) => (context.charge(missBytes) ? run(context, slot, args) : NIL) };
    },
  };
}

const joinedWritesWithoutId: Sabotage = {
  node: (node) =>
    replaceMethods(node, {
      coordinate(request, reason) {
        if (request instanceof InFlightRequest && request.isWrite) request.pipelineId = NO_PIPELINE;
        node.coordinate(request, reason);
      },
    }),
};

/**
 * Every logged read that is no lookup exceeds its limits at the coordinator, as on a large value. Connections do not
 * remember that, so their next read joins again.
 */
const costlyJoinedReads = (): Sabotage => ({
  ...patched(ShardOrder, () => ({ onCostlyRead() {} })),
  commands: (commandOf) => (opcode) => {
    const spec = commandOf(opcode);
    const run = spec?.run;
    if (spec === undefined || run === undefined || !isLoggedRead(spec) || spec.duration === "lookup") return spec;
    return {
      ...spec,
      run: (context, slot, args) =>
        context.databases === undefined || context.charge(LOGGED_READ_WORK_BYTES_MAX + 1)
          ? run(context, slot, args)
          : NIL,
    };
  },
});

/** The reads of one shard are all delayed alike, as by a slow disk, so they stay in order among themselves. */
const atomicReadDoesNotWait: Sabotage = {
  ...patched(ShardOrder, (original) => ({
    mayStart(request, isOrdered) {
      const hasOnlyReads = !request.owner.requests.hasEscalated && writesIn(request) === 0;
      return (request.group === SEVERAL_SHARDS && hasOnlyReads) || original.mayStart.call(this, request, isOrdered);
    },
  })),
  node: (node, { world, process }) =>
    replaceMethods(node, {
      execute(request) {
        if (request instanceof InFlightRequest && !request.isLogged)
          world.after(30, () => process.run(() => node.execute(request)));
        else node.execute(request);
      },
    }),
};

/** Also delays the parts of atomic reads unevenly, as slow links would, so that more writes fall between them. */
const withSlowParts = (sabotage: Sabotage): Sabotage => ({
  ...sabotage,
  node: (node, { world, process }) => {
    const random = world.random.stream("slow parts");
    return replaceMethods(node, {
      readLocally: () => false,
      execute(request) {
        if (request.spec !== observing.values && request.spec !== observing.confirm) return node.execute(request);
        world.after(random.between(0, 30), () => process.run(() => node.execute(request)));
      },
    });
  },
});

const localReadIgnoresLocks = (): Sabotage =>
  patched(LocalReads, (original) => ({
    readPart(replica, spec, part, nowMs) {
      const { reads } = replica.stateMachine;
      const run: typeof reads.run = (read, slot, args, clockMs, workMax, seed) =>
        reads.run(read, slot, args, clockMs, workMax, seed);
      const stateMachine = replaceMethods(replica.stateMachine, { reads: replaceMethods(reads, { run }) });
      return original.readPart.call(this, replaceMethods(replica, { stateMachine }), spec, part, nowMs);
    },
  }));

/** Counts the logged requests in the reply queue of the request's connection. */
function writesIn({ owner }: InFlightRequest): number {
  type Item = { readonly next: Item | undefined; readonly isLogged?: boolean };
  let count = 0;
  const { replies } = owner as unknown as { replies: { first: Item | undefined } };
  for (let item = replies.first; item !== undefined; item = item.next) if (item.isLogged === true) count += 1;
  return count;
}

/** Bugs in the paths that spare a request the wait for its connection's earlier requests. */
export const pipelineBugs: readonly Bug[] = [
  {
    name: "logged-read-on-leader-only",
    what: "only the leader runs a logged read, so only it meets a lock and escalates the rest of the pipeline",
    make: runOnlyByLeader,
    ...PIPELINES,
    breaks: "replicas apply entries identically",
  },
  {
    name: "logged-read-overtaken",
    what: "a connection leaves the log's path when its writes have completed, although logged reads are in flight",
    make: () => uncounted(({ isLogged, isWrite }) => isLogged && !isWrite),
    ...PIPELINES,
    breaks: "strict serializability",
  },
  {
    name: "read-limit-depends-on-cache",
    what: "replicas with a cold cache charge more for a logged read, so only they escalate its pipeline",
    make: limitDependsOnCache,
    ...PIPELINES,
    breaks: "replicas apply entries identically",
  },
  {
    name: "costly-read-overtaken-at-coordinator",
    what: "the writes behind a joined read have no pipeline id, so they run although that read has to be repeated",
    make: () => joinedWritesWithoutId,
    timing: costlyJoinedReads,
    ...PIPELINES,
    breaks: "strict serializability",
  },
  {
    name: "joined-request-overtaken",
    what: "a connection returns to the shards while writes that have joined others still wait at the coordinator",
    make: () => uncounted(({ hasJoined, isWrite }) => hasJoined && isWrite),
    ...PIPELINES,
    breaks: "strict serializability",
  },
  {
    name: "deep-pipeline-overtaken",
    what: "a deep pipeline returns to the shards while its writes still wait at the coordinator",
    // Only a deep pipeline goes to the coordinator while no cross-shard request is in flight.
    make: () => uncounted(({ hasJoined, isWrite }, order) => hasJoined && isWrite && !order.hasCrossShardRequests),
    ...PIPELINES,
    breaks: "strict serializability",
  },
  {
    name: "local-mget-ignores-locks",
    what: "a node reads an MGET's keys in one event although a prepared batch changes some of them",
    make: localReadIgnoresLocks,
    timing: () => provoked("finish"),
    ...PIPELINES,
    breaks: "strict serializability",
  },
  {
    name: "mget-overtakes-read",
    what: "an MGET over several shards does not wait for earlier reads, so in `GET a; MGET a b` the GET sees the newer value",
    make: () => atomicReadDoesNotWait,
    ...PIPELINES,
    breaks: "strict serializability",
  },
  {
    name: "mget-retried-silently",
    what: "the later reads are not repeated when an MGET over several shards begins another attempt",
    make: () =>
      withSlowParts(
        patched(InFlightRequest, (original) => ({
          retried() {
            if (this.group !== SEVERAL_SHARDS) original.retried.call(this);
          },
        })),
      ),
    ...PIPELINES,
    breaks: "strict serializability",
  },
  {
    name: "mget-confirmed-by-follower",
    what: "any replica answers the second round of an MGET over several shards, without a quorum",
    make: () =>
      onExecute((node, request) =>
        node.execute(request.spec === observing.confirm ? { ...request, allowStale: true } : request),
      ),
    ...PIPELINES,
    breaks: "a read waits until the leadership is confirmed",
  },
];
