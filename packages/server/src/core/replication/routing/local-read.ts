import { coverageProbe, type GroupId, type Slot, type Term } from "../../base/index.ts";
import { ABORTED, type CommandSpec, observing, type Reply } from "../../execution/commands/index.ts";
import type { Replica, Request } from "../replica/index.ts";
import type { RoutingDependencies } from "./dependencies.ts";

/** The keys that a read over several shards has in one of them. */
export interface ReadPart {
  readonly slot: Slot;
  readonly args: readonly Uint8Array[];
}

/** Gets the reply of each shard, or undefined if this node may have been deposed in one of them. */
export type LocalReadCompletion = (replies: ReadonlyMap<GroupId, Reply> | undefined) => void;

const NO_KEYS: readonly Uint8Array[] = [];

/**
 * Reads the keys of several shards that this node leads. All keys are read in one event, so no command is applied in
 * between. Afterwards each shard confirms that it has had no later leader, in a ReadIndex round that it shares with its
 * other reads.
 */
export class LocalReads {
  readonly #node: RoutingDependencies;
  readonly #route: (group: GroupId, request: Request) => void;

  constructor(node: RoutingDependencies, route: (group: GroupId, request: Request) => void) {
    this.#node = node;
    this.#route = route;
  }

  /** Returns false, and never calls `done`, if the read cannot run at once. */
  read(spec: CommandSpec, parts: ReadonlyMap<GroupId, ReadPart>, done: LocalReadCompletion): boolean {
    const { admission, clock, replicas } = this.#node;
    if (clock.isSettling || admission.replies.isFull) return false;
    for (const group of parts.keys()) if (!this.#isUpToDate(replicas.get(group))) return false;
    const nowMs = clock.timeMs();
    const replies = new Map<GroupId, Reply>();
    for (const [group, part] of parts) {
      const reply = this.readPart(replicas.get(group) as Replica, spec, part, nowMs);
      if (reply === undefined) return false;
      replies.set(group, reply);
    }
    coverageProbe("atomic read: all keys read in one event");
    for (const group of parts.keys()) (replicas.get(group) as Replica).stateMachine.reads.completeRead();
    this.confirm(parts, (isConfirmed) => done(isConfirmed ? replies : undefined));
    return true;
  }

  /** Whether the replica leads, and has applied all that is committed, including the entries of earlier leaders. */
  #isUpToDate(replica: Replica | undefined): boolean {
    if (replica?.leads !== true || !replica.requests.hasServedLevel) return false;
    const { applied } = replica.stateMachine;
    return applied.term === replica.term && applied.index >= replica.committed;
  }

  /** Returns undefined if the read fails, or would have to wait for a lock, a row, log time or admission. */
  readPart(replica: Replica, spec: CommandSpec, part: ReadPart, nowMs: number): Reply | undefined {
    const { reads } = replica.stateMachine;
    const workMax = this.#node.admission.limits.freeReadBytes;
    const reply = reads.run(spec, part.slot, part.args, nowMs, workMax, 0, undefined, undefined, true);
    return reply === ABORTED || reply.type === "error" || reads.awaitsLogTime ? undefined : reply;
  }

  /** Sends each shard a read without keys. It counts only if the local replica serves it in the present term. */
  confirm(parts: ReadonlyMap<GroupId, ReadPart>, done: (isConfirmed: boolean) => void): void {
    let pending = parts.size;
    let isConfirmed = true;
    for (const [group, { slot }] of parts) {
      const replica = this.#node.replicas.get(group) as Replica;
      const term: Term = replica.term;
      const complete = (reply?: Reply): void => {
        isConfirmed &&= reply?.type === "array" && replica.leads && replica.term === term;
        pending -= 1;
        if (pending === 0) done(isConfirmed);
      };
      this.#route(group, {
        spec: observing.confirm,
        args: NO_KEYS,
        slot,
        redirect: false,
        allowStale: false,
        complete,
        returnToSender: complete,
      });
    }
  }
}
