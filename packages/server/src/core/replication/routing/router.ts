import {
  COORDINATED_MS_MAX,
  coverageProbe,
  type GroupId,
  isLargeRequest,
  LEADER_CHANGE_MS,
  LEADER_WAIT_MS,
  META_GROUP,
  SherdError,
  WAITING_BYTES_MAX,
  WAITING_REQUESTS_MAX,
} from "../../base/index.ts";
import {
  type CommandSpec,
  diskFullError,
  type ErrorReply,
  fitsLevel,
  isKnownToAddData,
  isKnownToGrowData,
  levelOf,
  mayGrowData,
  movedReply,
  noEffectError,
  OOM,
  observing,
  type Reply,
} from "../../execution/commands/index.ts";
import { FETCH, FINISH, isFromCoordinator, SNAPSHOT_READ } from "../../execution/state-machine/index.ts";
import { coordinatorOf, membersOf } from "../cluster/index.ts";
import type { OverdueCheck, PendingRequest, Replica, Request } from "../replica/index.ts";
import type { ArrivalClock } from "./arrival-clock.ts";
import type { RoutingDependencies } from "./dependencies.ts";
import { FinishDeferral } from "./finish-deferral.ts";
import { ForwardedRequest, Refusal } from "./forward-receiver.ts";
import type { Forwarder } from "./forwarder.ts";
import { countedBytesOf } from "./limits.ts";
import { noLeaderError } from "./no-leader.ts";
import { TimeGuard } from "./time-guard.ts";

const LEADER_OVERLOADED: Reply = noEffectError("CLUSTERDOWN", "The shard's leader has too much to do");
const QUEUE_FULL: Reply = noEffectError("CLUSTERDOWN", "Too many requests wait for the shard");

/** The error text for a write that has timed out while it waited for the shard to raise its format level. */
const LEVEL_WAIT_TIMED_OUT = "the newest level is not in force yet";

/**
 * The state of this node's replica of a shard.
 * - `leader`, `follower`: the replica serves requests in that role. A candidate counts as a follower.
 * - `inDoubt`: the replica was the leader, and does not know yet whether some of its proposals are committed.
 * - `unavailable`: the shard's only replica is on this node, and is stopped or corrupt.
 * - `absent`: only other nodes can serve the shard. This node has no replica of it, or a stopped or corrupt one.
 */
type ReplicaRole = "leader" | "inDoubt" | "follower" | "unavailable" | "absent";

/**
 * The kinds of requests that are routed differently.
 * - `forwarded`: a request that a node has forwarded to this one. The sender may be this node itself, if it became the
 *   leader while it was forwarding the request.
 * - `staleRead`: a read that any replica may serve.
 * - `write`: a write that this node must keep in order with its other writes to the shard.
 * - `nextWrite`: a `write` that arrives while earlier writes to the shard are still being forwarded. It must not
 *   overtake them.
 * - `unordered`: a request that the router need not keep in order. It is a linearizable read, or a write whose sender
 *   keeps the order itself.
 */
type RequestKind = "forwarded" | "staleRead" | "write" | "nextWrite" | "unordered";

/**
 * Where a request goes:
 * - `local`: to the local replica, which is the leader.
 * - `localStale`: to the local replica, without a ReadIndex round.
 * - `remote`: to the leader's node. The request is forwarded, or the client is redirected with MOVED.
 * - `session`: into this node's session with the shard, behind the writes that are being forwarded. The session keeps
 *   them in order even across a change of leader (see `SessionForwarder`).
 * - `return`: back to the node that forwarded it, which looks for the leader again.
 * - `fail`: nowhere, with CLUSTERDOWN.
 * - `wait`: into the router's queue.
 */
type Route = "local" | "localStale" | "remote" | "session" | "return" | "fail" | "wait";

const ROUTES: Readonly<Record<RequestKind, Readonly<Record<ReplicaRole, Route>>>> = {
  forwarded: { leader: "local", inDoubt: "return", follower: "return", unavailable: "return", absent: "return" },
  staleRead: { leader: "local", inDoubt: "localStale", follower: "localStale", unavailable: "fail", absent: "remote" },
  // A replica that is `inDoubt` may have to send its proposed writes to the next leader. A new write waits behind them.
  write: { leader: "local", inDoubt: "wait", follower: "remote", unavailable: "fail", absent: "remote" },
  // The forwarded writes must have their replies before later writes go directly to the local leader.
  nextWrite: { leader: "wait", inDoubt: "session", follower: "session", unavailable: "session", absent: "session" },
  unordered: { leader: "local", inDoubt: "remote", follower: "remote", unavailable: "fail", absent: "remote" },
};

type RouterForwarder = Pick<Forwarder, "isFull" | "hasWritesInFlight" | "sendInSession" | "sendIdempotent">;

/**
 * Chooses the route of each request from the table `ROUTES`. A request that has no route at present waits in its
 * group's FIFO queue. After LEADER_WAIT_MS it fails with CLUSTERDOWN, which promises that it had no effect. There are
 * two exceptions:
 * - A request for the coordinator may wait longer, for COORDINATED_MS_MAX, if the coordinator is reachable.
 * - A write that needs a higher format level than the shard has fails with SHERD_LEVEL_NOT_YET instead of CLUSTERDOWN.
 */
export class Router {
  readonly #dependencies: RoutingDependencies;
  readonly #arrivals: Pick<ArrivalClock, "nowMs">;
  readonly #forwarder: RouterForwarder;
  readonly #timeGuard: TimeGuard;
  readonly #finishes: FinishDeferral;
  readonly #queues: Map<GroupId, PendingRequest[]> = new Map();
  /** When a leader last gave back requests of each group that has a queue. */
  readonly #requeuedMs: Map<GroupId, number> = new Map();
  #waiting = 0;
  #waitingBytes = 0;

  constructor(dependencies: RoutingDependencies, arrivals: Pick<ArrivalClock, "nowMs">, forwarder: RouterForwarder) {
    this.#dependencies = dependencies;
    this.#arrivals = arrivals;
    this.#forwarder = forwarder;
    this.#timeGuard = new TimeGuard(dependencies);
    this.#finishes = new FinishDeferral(dependencies);
  }

  get waiting(): number {
    return this.#waiting;
  }

  overdueGroups(check: OverdueCheck): GroupId[] {
    return [...this.#queues].filter(([, queue]) => check.matchesAny(queue)).map(([group]) => group);
  }

  /** The size of the requests that wait for busy leaders. It is 0 while some wait for an election, which is no overload. */
  get overloadBytes(): number {
    for (const group of this.#queues.keys())
      if (this.#dependencies.hints.reachableLeader(group) === undefined) return 0;
    return this.#waitingBytes;
  }

  route(group: GroupId, request: Request, args: readonly Uint8Array[]): void {
    const queue = this.#queues.get(group);
    const arrivedMs = this.#arrivals.nowMs();
    // A message from the coordinator skips the queue, because queued client requests may be waiting for that message.
    const maySkipQueue = queue === undefined || isFromCoordinator(request.spec.opcode);
    if (maySkipQueue && this.#dispatch(group, request, args, arrivedMs)) return;
    if (this.#waiting >= WAITING_REQUESTS_MAX || this.#waitingBytes >= WAITING_BYTES_MAX) {
      return refuse(request, QUEUE_FULL);
    }
    this.#enqueue(group, [{ request, args, arrivedMs }]);
  }

  /**
   * Routes a write that this node has forwarded to itself, because it has become the leader. The write skips the queue,
   * because the queued writes may be waiting for its reply (`nextWrite`). The session's sequence numbers keep it in
   * order.
   */
  routeSelfForwarded(group: GroupId, request: Request, args: readonly Uint8Array[]): void {
    if (!this.#dispatch(group, request, args, this.#arrivals.nowMs())) request.returnToSender?.();
  }

  /**
   * Puts requests back at the front of the queue. Forwarded requests are returned to their senders instead. The
   * requests must have had no effect so far.
   */
  requeue(group: GroupId, items: readonly PendingRequest[]): void {
    const requeued: PendingRequest[] = [];
    for (const item of items) {
      if (item.request.returnToSender !== undefined) item.request.returnToSender();
      else {
        item.request.retried?.();
        requeued.push(item);
      }
    }
    if (requeued.length === 0) return;
    this.#requeuedMs.set(group, this.#arrivals.nowMs());
    const queue = this.#queues.get(group) ?? [];
    this.#queues.delete(group);
    for (const item of queue) this.#countWaiting(item, -1);
    this.#enqueue(group, requeued.concat(queue));
  }

  /**
   * Tries the group's waiting requests again, in order. Call this when they may have a route, for example because the
   * group has a new leader or a link has come up.
   */
  drain(group: GroupId): void {
    const queue = this.#queues.get(group);
    if (queue === undefined) return;
    let dispatched = 0;
    for (const item of queue) {
      if (!this.#dispatch(group, item.request, item.args, item.arrivedMs)) break;
      this.#countWaiting(item, -1);
      dispatched += 1;
    }
    if (dispatched === queue.length) this.#queues.delete(group);
    else if (dispatched > 0) this.#queues.set(group, queue.slice(dispatched));
  }

  /** Tries all waiting requests again, and fails those that have waited too long. */
  tick(): void {
    const { hints, map, timeouts } = this.#dependencies;
    for (const group of this.#requeuedMs.keys()) if (!this.#queues.has(group)) this.#requeuedMs.delete(group);
    for (const group of Array.from(this.#queues.keys())) {
      this.drain(group);
      const hasLeader = hints.reachableLeader(group) !== undefined;
      if (this.#awaitsElection(group, hasLeader)) continue;
      const queue = this.#queues.get(group) ?? [];
      const waitMsMax = hasLeader && !this.#ownsKeys(group) ? COORDINATED_MS_MAX : LEADER_WAIT_MS;
      // With a leader, a request waits for the limit on forwarded requests, which all groups share.
      const pausedMs = hasLeader ? timeouts.pausedMs("any") : timeouts.pausedMs(group, waitMsMax);
      const arrivedBeforeMs = this.#arrivals.nowMs() - pausedMs - waitMsMax;
      const timedOut = queue.filter((item) => item.arrivedMs <= arrivedBeforeMs);
      if (timedOut.length === 0) continue;
      const kept = queue.filter((item) => item.arrivedMs > arrivedBeforeMs);
      if (kept.length === 0) this.#queues.delete(group);
      else this.#queues.set(group, kept);
      coverageProbe("router: no leader for too long");
      const error = hasLeader ? LEADER_OVERLOADED : noLeaderError(map.current, group);
      for (const item of timedOut) {
        this.#countWaiting(item, -1);
        refuse(item.request, this.#waitsForHigherLevel(group, item) ? levelTooLowError(LEVEL_WAIT_TIMED_OUT) : error);
      }
    }
  }

  /**
   * A leader that steps down, here or on another node, gives back requests that may already be older than their timeout.
   * Timeouts are therefore suspended for LEADER_CHANGE_MS, so that the requests can reach the next leader. Requests can
   * come back again and again while the group has a leader, so only the local replica counts then.
   */
  #awaitsElection(group: GroupId, hasLeader: boolean): boolean {
    const isRecent = (ms: number | undefined): boolean =>
      ms !== undefined && this.#arrivals.nowMs() - ms < LEADER_CHANGE_MS;
    if (isRecent(this.#dependencies.replicas.get(group)?.steppedDownMs)) return true;
    return !hasLeader && isRecent(this.#requeuedMs.get(group));
  }

  #waitsForHigherLevel(group: GroupId, { request, args }: PendingRequest): boolean {
    const replica = this.#dependencies.replicas.get(group);
    return replica?.leads === true && replica.requests.canSubmit && needsHigherLevel(replica, request, args);
  }

  #enqueue(group: GroupId, items: readonly PendingRequest[]): void {
    const queue = this.#queues.get(group);
    if (queue === undefined) this.#queues.set(group, [...items]);
    else queue.push(...items);
    for (const item of items) this.#countWaiting(item, 1);
  }

  #countWaiting(item: PendingRequest, sign: 1 | -1): void {
    this.#waiting += sign;
    this.#waitingBytes += sign * countedBytesOf(item.args, this.#dependencies.largeRequests);
  }

  /** Returns false if the request has no route at present. */
  #dispatch(group: GroupId, request: Request, args: readonly Uint8Array[], arrivedMs: number): boolean {
    const replica = this.#dependencies.replicas.get(group);
    const role = this.#roleOf(replica);
    const stopError = role === "leader" ? undefined : this.#dependencies.stoppedShards?.get(group);
    if (stopError !== undefined) {
      refuse(request, stopError);
      return true;
    }
    const route = ROUTES[this.#kindOf(group, request)][role];
    switch (route) {
      case "local":
        return this.#submitToLocalLeader(replica as Replica, request, args, arrivedMs);
      case "localStale":
        if (replica?.requests.hasRoomForReads !== true) return false;
        replica.requests.readStale(request, args, arrivedMs);
        return true;
      case "remote":
        return this.#sendToLeader(group, request, args, arrivedMs);
      case "session":
        if (this.#forwarder.isFull) return false;
        this.#forwarder.sendInSession(group, request, args, arrivedMs);
        return true;
      case "return":
        request.returnToSender?.();
        return true;
      case "fail":
        refuse(request, unavailableReply(replica as Replica));
        return true;
      case "wait":
        if (role === "inDoubt") coverageProbe("router: waits for writes in doubt");
        return false;
    }
  }

  #roleOf(replica: Replica | undefined): ReplicaRole {
    if (replica === undefined) return "absent";
    if (replica.leads) return "leader";
    if (!replica.serves && membersOf(this.#dependencies.map.current, replica.group).length <= 1) return "unavailable";
    if (replica.requests.hasWritesInDoubt) return "inDoubt";
    return replica.serves ? "follower" : "absent";
  }

  #kindOf(group: GroupId, request: Request): RequestKind {
    if (request.returnToSender !== undefined) return "forwarded";
    if (!request.spec.flags.includes("write"))
      return request.allowStale && this.#mayReadStale(group, request) ? "staleRead" : "unordered";
    // Three senders keep their writes in order themselves: a client that follows MOVED, a client that numbers its
    // writes in a session of its own, and the coordinator.
    const isRedirected = request.redirect && this.#ownsKeys(group);
    if (isRedirected || request.sessionHeader !== undefined || isFromCoordinator(request.spec.opcode))
      return "unordered";
    if (!this.#forwarder.hasWritesInFlight(group)) return "write";
    coverageProbe("router: write follows forwarded writes in flight");
    return "nextWrite";
  }

  /**
   * A lagging replica of a standby may be in the middle of a load that has ended. That harms neither a first round,
   * which the leader checks, nor a cluster snapshot.
   */
  #mayReadStale(group: GroupId, { spec }: Request): boolean {
    const { eligibility, map, replicas } = this.#dependencies;
    if (!this.#ownsKeys(group) || eligibility.diskStalled) return false;
    const replica = replicas.get(group);
    // Until a new replica votes, it is empty or far behind.
    if (replica !== undefined && !replica.stateMachine.applied.confState.voters.includes(replica.id)) return false;
    if (replica?.requests.hasServedLevel === false) return false;
    const isStandby = map.current.standby !== undefined || replica?.stateMachine.fence?.current?.isStandby === true;
    return !isStandby || isFirstRound(spec) || spec === SNAPSHOT_READ;
  }

  /**
   * False for the coordinator's Raft group, which has no keys. Clients cannot be redirected to that group, and its
   * followers cannot serve stale reads.
   */
  #ownsKeys(group: GroupId): boolean {
    return group !== coordinatorOf(this.#dependencies.map.current);
  }

  /** Passes the request to the local leader, or rejects it. Returns false if the request has to wait. */
  #submitToLocalLeader(replica: Replica, request: Request, args: readonly Uint8Array[], arrivedMs: number): boolean {
    const { coordinator, fullDiskHandover } = this.#dependencies;
    const isCoordinated = coordinator.handles(replica.group, request);
    if (!isCoordinated && request.spec !== FINISH) this.#finishes.onRequest(request);
    const canSubmit = isCoordinated
      ? coordinator.canSubmit
      : replica.requests.canSubmit || isFromCoordinator(request.spec.opcode);
    if (!canSubmit || !replica.requests.hasServedLevel) return false;
    if (this.#timeGuard.mustWait(replica, request, args, this.#arrivals.nowMs())) return false;
    // Scripts wait too, because their entry would say that the disk is full.
    if (fullDiskHandover.holdsWrites(replica) && request.spec.flags.includes("denyoom")) return false;
    let refusal = leaderErrorFor(request, args, this.#dependencies);
    if (refusal === undefined && needsHigherLevel(replica, request, args)) {
      // Normally the shard is about to raise its format level, and the write waits for that. The write fails at once if
      // an operator has to act first, for example because a node still runs an older version.
      const operatorAdvice = this.#dependencies.upgrade.obstacleTo(levelOf(request.spec, args));
      if (operatorAdvice === undefined) return false;
      refusal = levelTooLowError(operatorAdvice);
    }
    refusal ??= this.#timeGuard.errorFor(replica.stateMachine, request, args);
    if (refusal !== undefined) this.#refuseAsLeader(replica, request, refusal, arrivedMs);
    else if (isCoordinated) coordinator.submit(request, args, arrivedMs);
    else if (request.spec === FINISH) this.#finishes.submit(replica, request, args);
    else if (request.spec.flags.includes("write")) replica.requests.submitWrite(request, args);
    // FETCH is the internal command with which the coordinator reads rows. A stale read is enough, because the shard
    // checks the versions of those rows again in the two-phase commit.
    // The same holds for the first round of an atomic read, which the second round checks.
    else if (request.spec === FETCH || (request.allowStale && isFirstRound(request.spec)))
      replica.requests.readStale(request, args, arrivedMs);
    else replica.requests.submitRead(request, args, arrivedMs);
    return true;
  }

  /**
   * Rejects a command with an error. Outside a session, the error is sent at once. In a session, the error goes through
   * the log in place of the command, so that the shard sees no gap in the sequence numbers (see `Refusal`).
   */
  #refuseAsLeader(replica: Replica, request: Request, error: ErrorReply, arrivedMs: number): void {
    if (request.sessionHeader === undefined) return request.complete(error);
    // A client retries CLUSTERDOWN with the same sequence number, so its session must not store that error.
    if (request.sessionHeader.isFromClient === true && error.kind === "CLUSTERDOWN") return request.complete(error);
    const { coordinator } = this.#dependencies;
    const refusal = new Refusal(request, request.sessionHeader, error);
    if (coordinator.handles(replica.group, refusal)) coordinator.submit(refusal, refusal.args, arrivedMs);
    else replica.requests.submitWrite(refusal, refusal.args);
  }

  /**
   * Forwards the request to the leader's node, or redirects its client. Returns false if the request has to wait, for
   * example because that node is unknown or unreachable.
   */
  #sendToLeader(group: GroupId, request: Request, args: readonly Uint8Array[], arrivedMs: number): boolean {
    const { hints, map, self } = this.#dependencies;
    const node = hints.reachableLeader(group);
    if (node === undefined || node === self) return false;
    if (request.redirect && this.#ownsKeys(group)) {
      request.complete(movedReply(request.slot, map.current.nodes.get(node)?.addresses));
      return true;
    }
    const isCoordinatorMessage = isFromCoordinator(request.spec.opcode);
    if (this.#forwarder.isFull && !isCoordinatorMessage) return false;
    // A forwarded write may have to be repeated, so it normally goes into this node's session, which deduplicates it.
    // Three kinds of writes are already safe to repeat: writes to the meta group, messages from the coordinator, and
    // writes in a client's own session.
    const isIdempotent = group === META_GROUP || isCoordinatorMessage || request.sessionHeader !== undefined;
    if (!isIdempotent && request.spec.flags.includes("write"))
      this.#forwarder.sendInSession(group, request, args, arrivedMs);
    else this.#forwarder.sendIdempotent(group, node, request, args, arrivedMs);
    return true;
  }
}

const isFirstRound = (spec: CommandSpec): boolean => spec === observing.values || spec === observing.exists;

const unavailableReply = ({ stopped, corruption }: Replica): ErrorReply =>
  noEffectError(
    "CLUSTERDOWN",
    `The shard's only replica does not serve. ${(stopped ?? corruption)?.message ?? "A command keeps failing (SHERD_APPLY_FAILED)."}`,
  );

/**
 * Whether the request is a write that needs a higher format level than the shard has. A replica that runs an older
 * version might be unable to apply it. Reads never need a higher level, because they are not logged.
 */
const needsHigherLevel = ({ stateMachine }: Replica, { spec }: Request, args: readonly Uint8Array[]): boolean =>
  spec.flags.includes("write") && !fitsLevel(stateMachine.level, spec, args);

const levelTooLowError = (why: string): ErrorReply =>
  noEffectError("ERR", new SherdError("SHERD_LEVEL_NOT_YET", `${why}.`).message);

/**
 * Returns the error with which this node, as the shard's leader, rejects the command, or undefined if there is none.
 */
function leaderErrorFor(
  request: Request,
  args: readonly Uint8Array[],
  { dataSize, eligibility, largeRequests, log, name, replicas }: RoutingDependencies,
): ErrorReply | undefined {
  if (request instanceof ForwardedRequest && request.refusal !== undefined) return request.refusal;
  // The coordinator's messages belong to moves of slots, or to requests that have passed this check at the coordinator.
  if (dataSize?.isFull === true && mayGrowData(request.spec) && !isFromCoordinator(request.spec.opcode)) {
    if (isLargeRequest(args, largeRequests) || isKnownToGrowData(request.spec, args)) return OOM;
  }
  if (!eligibility.diskFull || !request.spec.flags.includes("denyoom")) return undefined;
  // Only running a script shows whether it adds data. A large write always does, because its parts are stored as rows.
  const isCheckedWhenRun = !isKnownToAddData(request.spec, args) && !isLargeRequest(args, largeRequests);
  // Even a script that fails takes space in the WAL. If scripts outpaced the flushes, they would fill the disk.
  return isCheckedWhenRun && log.hasRoomFor(proposedBytesOf(replicas)) ? undefined : diskFullError(`node ${name}`);
}

function proposedBytesOf(replicas: RoutingDependencies["replicas"]): number {
  let bytes = 0;
  for (const { requests } of replicas.values()) bytes += requests.proposals.bytes;
  return bytes;
}

/** Fails a request with the error `reply`. A forwarded request is returned to the node that sent it instead. */
function refuse(request: Request, reply: Reply): void {
  if (request.returnToSender !== undefined) request.returnToSender();
  else request.complete(reply);
}
