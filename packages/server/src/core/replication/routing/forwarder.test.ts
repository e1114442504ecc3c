import { beforeEach, expect, test } from "vitest";
import {
  COORDINATED_MS_MAX,
  FORWARDS_INFLIGHT_MAX,
  type GroupId,
  groupId,
  LARGE_REQUEST_LIMITS,
  LEADER_WAIT_MS,
  META_GROUP,
  type NodeId,
  nodeId,
  REQUEST_MS_MAX,
  SESSION_IDLE_MS,
  slot,
  utf8,
  utf8Bytes,
} from "../../base/index.ts";
import { ReplyMemory } from "../../execution/admission/index.ts";
import {
  type CommandSpec,
  defineInternalCommand,
  NEEDS_COORDINATOR,
  type Reply,
} from "../../execution/commands/index.ts";
import {
  admitEffect,
  anyMayTakeEffect,
  DONE,
  type Ending,
  LOST,
  pairsOf,
  REFUSALS,
  RETURNED,
  refused,
  SESSION_REFUSALS,
  UNKNOWN,
} from "../../execution/commands/testing/attempts.ts";
import { NodeSessions, Opcode, RELEASE_REPLY } from "../../execution/state-machine/index.ts";
import type { ClusterMap } from "../cluster/index.ts";
import type { Forward } from "../messages/index.ts";
import type { PendingRequest, Request } from "../replica/index.ts";
import type { ForwardDependencies } from "./dependencies.ts";
import { Forwarder } from "./forwarder.ts";
import { FORWARD_OVERTAKEN_MS, FORWARD_RETRY_MS, SESSION_OVERTAKEN_MS } from "./limits.ts";
import { ReplyReceiver } from "./reply-receiver.ts";
import { Timeouts } from "./timeouts.ts";
import { WriteReplyFetcher } from "./write-reply-fetcher.ts";

const GROUP = groupId(1);
const LARGE = { ...LARGE_REQUEST_LIMITS, wholeBytesMax: 1_000 };
const A = nodeId("a".repeat(40));
const B = nodeId("b".repeat(40));
const SPEC: CommandSpec = defineInternalCommand({
  name: "append",
  opcode: 99,
  level: 1,
  arity: 2,
  flags: ["write"],
  keys: { first: 1, last: 1, step: 1 },
});

/** A shard whose state survives its leaders: a list of what was applied, and the sessions. */
class Shard {
  readonly applied: string[] = [];
  readonly #sessions = new NodeSessions();
  #nextSession = 100;

  expireSessions(): void {
    this.#sessions.expire(Number.POSITIVE_INFINITY);
  }

  apply(forward: Forward): Reply {
    if (forward.opcode === Opcode.sessionOpen) {
      this.#nextSession += 1;
      this.#sessions.open(this.#nextSession, 0);
      return { type: "integer", value: this.#nextSession };
    }
    const { session, sequence, ackedBelow } = forward.sessionHeader!;
    const known = this.#sessions.check(session, sequence, ackedBelow, 0);
    if (known !== undefined) return known;
    this.applied.push(utf8(forward.args[0]!));
    const reply: Reply = { type: "integer", value: this.applied.length };
    this.#sessions.storeReply(session, sequence, forward.slot, reply);
    return reply;
  }
}

let now: number;
let queuedUntilMs: number;
let anyPausedMs: number;
let timeouts: Timeouts;
let leader: NodeId | undefined;
let sent: { to: NodeId; forward: Forward }[];
let replies: Map<string, Reply>;
let requeued: PendingRequest[];
let shard: Shard;
let out: Forwarder;
let map: { coordinator?: GroupId };

beforeEach(() => {
  now = 0;
  queuedUntilMs = Number.NEGATIVE_INFINITY;
  anyPausedMs = 0;
  timeouts = new Timeouts();
  leader = A;
  sent = [];
  replies = new Map();
  requeued = [];
  shard = new Shard();
  map = {};
  let number = 0;
  const dependencies = {
    env: { monotonicMs: () => now, requestIteration: () => {}, setTimer: () => {} },
    map: { current: map as ClusterMap, shardOf: () => GROUP } as ForwardDependencies["map"],
    largeRequests: LARGE,
    sessionIdleMs: SESSION_IDLE_MS,
    replicas: new Map(),
    busyNodes: { meter: { add: () => {} } },
    numbers: { next: () => ++number },
    hints: { reachableLeader: () => leader },
    fullLinks: { queuedUntilMs: () => queuedUntilMs },
    timeouts: {
      pausedMs: (clock: unknown, timeoutMs?: number) =>
        clock === "any" ? anyPausedMs : clock === "busy" ? timeouts.pausedMs(clock, timeoutMs) : 0,
    },
  };
  // No reply in these tests is large, so the receiver never uses the links.
  const receiver = new ReplyReceiver({ ...dependencies, links: undefined as never }, new ReplyMemory(), () => {});
  out = new Forwarder(
    dependencies,
    (to, forward) => void sent.push({ to, forward }),
    (_group, items) => void requeued.push(...items),
    receiver,
    new WriteReplyFetcher(receiver, () => {}),
  );
});

function write(name: string, spec = SPEC): void {
  const args = [utf8Bytes(name)];
  const complete = (reply: Reply): void => {
    expect(replies.has(name)).toBe(false);
    replies.set(name, reply);
  };
  const request: Request = { spec, args, slot: slot(1), redirect: false, allowStale: false, complete };
  out.sendInSession(GROUP, request, args, now);
}

/** The leader applies the sent commands and replies. */
function serve(count = sent.length): void {
  for (const { forward } of sent.splice(0, count)) out.onReply({ id: forward.id, reply: shard.apply(forward) });
}

/** The leader applies the sent commands, but the replies are lost. */
function applySilently(count: number): void {
  for (const { forward } of sent.splice(0, count)) shard.apply(forward);
}

const kinds = (): string[] => [...replies.values()].map((reply) => (reply.type === "error" ? reply.kind : reply.type));

test("writes go out in order in one session that is opened first", () => {
  write("w1");
  write("w2");
  expect(sent.map(({ forward }) => forward.opcode)).toEqual([Opcode.sessionOpen]);
  serve();
  serve();
  expect(shard.applied).toEqual(["w1", "w2"]);
  expect(replies.get("w2")).toEqual({ type: "integer", value: 2 });
});

test("the leader dies with writes applied but not answered: they are sent again and take effect once", () => {
  write("w1");
  serve();
  serve();
  write("w2");
  write("w3");
  applySilently(2);
  leader = undefined;
  out.onLinkDown(A);
  write("w4");
  leader = B;
  out.retarget(GROUP);
  expect(sent.every(({ to }) => to === B)).toBe(true);
  serve();
  expect(shard.applied).toEqual(["w1", "w2", "w3", "w4"]);
  expect(kinds()).toEqual(["integer", "integer", "integer", "integer"]);
  expect(replies.get("w3")).toEqual({ type: "integer", value: 3 });
});

test("later writes do not overtake a write that was lost in transit", () => {
  write("w1");
  serve();
  serve();
  write("w2");
  write("w3");
  sent.splice(0, 1);
  serve();
  expect(shard.applied).toEqual(["w1"]);
  out.tick();
  serve();
  expect(shard.applied).toEqual(["w1", "w2", "w3"]);
});

test("writes that a deposed leader returns wait for the next leader", () => {
  write("w1");
  serve();
  leader = undefined;
  for (const { forward } of sent.splice(0)) out.onReply({ id: forward.id, reply: undefined });
  out.tick();
  expect(sent).toEqual([]);
  leader = B;
  out.retarget(GROUP);
  serve();
  expect(shard.applied).toEqual(["w1"]);
});

test("a late answer to an earlier attempt does not answer twice", () => {
  write("w1");
  serve();
  const first = sent.splice(0, 1)[0]!.forward;
  out.onLinkDown(A);
  out.retarget(GROUP);
  serve();
  out.onReply({ id: first.id, reply: shard.apply(first) });
  expect(shard.applied).toEqual(["w1"]);
  expect(replies.size).toBe(1);
});

test("without a leader, unsent writes time out with CLUSTERDOWN and sent writes with INDETERMINATE", () => {
  write("sent");
  serve();
  sent.splice(0);
  leader = undefined;
  out.onLinkDown(A);
  write("unsent");
  now = LEADER_WAIT_MS;
  out.tick();
  expect(replies.size).toBe(0);
  now = REQUEST_MS_MAX;
  out.tick();
  out.tick();
  expect(replies.get("sent")).toMatchObject({ kind: "INDETERMINATE" });
  expect(replies.get("unsent")).toMatchObject({ kind: "CLUSTERDOWN" });
});

test("a write that has waited for seconds survives an ordinary election", () => {
  write("a");
  now = LEADER_WAIT_MS + 1_000;
  out.tick();
  leader = undefined;
  now += 100;
  out.tick();
  expect(replies.size).toBe(0);
  now += 1_000;
  out.tick();
  expect(kinds()).toEqual(["CLUSTERDOWN"]);
});

test("if a leader never opens a session, its writes time out with CLUSTERDOWN after one request", () => {
  write("w1");
  write("w2");
  for (now = 0; now < REQUEST_MS_MAX; now += FORWARD_RETRY_MS) out.tick();
  expect(replies.size).toBe(0);
  now = REQUEST_MS_MAX - 1;
  write("young");
  sent.splice(0);
  now = REQUEST_MS_MAX;
  out.tick();
  expect([...replies.keys()]).toEqual(["w1", "w2"]);
  expect(kinds()).toEqual(["CLUSTERDOWN", "CLUSTERDOWN"]);
  expect(sent.length).toBe(1);
  serve();
  serve();
  expect(shard.applied).toEqual(["young"]);
});

test("if the shard has dropped a session, writes that may have run are INDETERMINATE and later writes use a new one", () => {
  write("w1");
  serve();
  applySilently(1);
  out.onLinkDown(A);
  out.retarget(GROUP);
  shard = new Shard();
  serve();
  expect(replies.get("w1")).toMatchObject({ kind: "INDETERMINATE" });
  write("w2");
  serve();
  serve();
  expect(replies.get("w2")).toEqual({ type: "integer", value: 1 });
  expect(shard.applied).toEqual(["w2"]);
});

test("a first attempt that is refused for its session runs in a new one", () => {
  write("w1");
  serve();
  shard = new Shard();
  serve();
  serve();
  serve();
  expect(replies.get("w1")).toEqual({ type: "integer", value: 1 });
});

test("writes that are sent together in an expired session all run, in order, in a new one", () => {
  write("w1");
  serve();
  serve();
  shard = new Shard();
  write("w2");
  write("w3");
  write("w4");
  const late = sent.at(-1)!.forward;
  serve(2);
  write("w5");
  serve();
  serve();
  expect(shard.applied).toEqual(["w2", "w3", "w4", "w5"]);
  expect(kinds()).toEqual(["integer", "integer", "integer", "integer", "integer"]);
  out.onReply({ id: late.id, reply: shard.apply(late) });
  write("w6");
  serve();
  expect(replies.get("w6")).toEqual({ type: "integer", value: 5 });
});

function read(name: string, to: NodeId = A, retried: () => void = () => {}): void {
  const args = [utf8Bytes(name)];
  const complete = (reply: Reply): void => void replies.set(name, reply);
  const request: Request = { spec: SPEC, args, slot: slot(1), redirect: false, allowStale: false, complete, retried };
  out.sendIdempotent(GROUP, to, request, args, now);
}

const sentNames = (): string[] => sent.map(({ forward }) => utf8(forward.args[0]!));
const namesOf = (items: readonly PendingRequest[]): string[] => items.map(({ args }) => utf8(args[0]!));

test.each([
  ["read", read],
  ["write", write],
])("a lost %s waits out a long command that follows it, but not one that has preceded it", (_, send) => {
  const noShards = { current: { shards: [] } } as unknown as ForwardDependencies["map"];
  const pass = (ms: number, isBusy: boolean): number => {
    for (const untilMs = now + ms; now < untilMs; out.tick())
      timeouts.tick((now += 50), isBusy, noShards, { delays: () => false });
    return sent.splice(0).length;
  };
  pass(7_000, true);
  send("lost");
  expect(pass(FORWARD_RETRY_MS - 100, false)).toBe(1);
  expect(pass(200, false)).toBe(1);
  expect(pass(FORWARD_RETRY_MS + 100, true)).toBe(0);
});

test("reads whose leader is lost are rerouted in order", () => {
  read("r1");
  read("r2");
  read("r3");
  out.onReply({ id: sent[1]!.forward.id, reply: { type: "nil" } });
  out.onLinkDown(B);
  expect(requeued).toEqual([]);
  out.onLinkDown(A);
  expect(namesOf(requeued)).toEqual(["r1", "r3"]);
  expect([...replies.keys()]).toEqual(["r2"]);
});

test("the node does not resend a write with a client's sequence number, because its outcome is unknown", () => {
  const replies: Reply[] = [];
  const sessionHeader = { session: 8192, sequence: 2, ackedBelow: 2 };
  const complete = (reply: Reply): void => void replies.push(reply);
  const request: Request = {
    spec: SPEC,
    args: [],
    slot: slot(1),
    redirect: false,
    allowStale: false,
    sessionHeader,
    complete,
  };
  leader = A;
  out.sendIdempotent(GROUP, A, request, [], 0);
  expect(sent.map(({ forward }) => forward.sessionHeader)).toEqual([sessionHeader]);
  leader = B;
  out.retarget(GROUP);
  expect(replies).toMatchObject([{ type: "error", kind: "INDETERMINATE" }]);
  expect(requeued).toEqual([]);
});

test.each(["SESSIONUNKNOWN", "SESSIONFULL", "CLUSTERDOWN", NEEDS_COORDINATOR.kind])(
  "%s for one of two attempts of a client's write leaves the outcome unknown",
  (kind) => {
    const replies: Reply[] = [];
    const sessionHeader = { session: 8192, sequence: 2, ackedBelow: 2 };
    const complete = (reply: Reply): void => void replies.push(reply);
    const request = {
      spec: SPEC,
      args: [],
      slot: slot(1),
      redirect: false,
      allowStale: false,
      sessionHeader,
      complete,
    };
    const refuseLastAttempt = (): void =>
      out.onReply({ id: sent.at(-1)!.forward.id, reply: { type: "error", kind, text: "" } });
    out.sendIdempotent(GROUP, A, request, [], now);
    refuseLastAttempt();
    out.sendIdempotent(GROUP, A, request, [], now);
    now += FORWARD_RETRY_MS;
    out.tick();
    refuseLastAttempt();
    expect(replies).toMatchObject([{ kind }, { kind: "INDETERMINATE" }]);
  },
);

test("a write to the meta group that gets no reply has an unknown outcome", () => {
  const replies: Reply[] = [];
  const complete = (reply: Reply): void => void replies.push(reply);
  const request = { spec: SPEC, args: [], slot: slot(0), redirect: false, allowStale: false, complete };
  out.sendIdempotent(META_GROUP, A, request, [], now);
  now += REQUEST_MS_MAX;
  out.tick();
  expect(replies).toMatchObject([{ kind: "INDETERMINATE" }]);
});

test("on a node that cannot see the shard's locks, a read waits for any full link", () => {
  read("r1");
  anyPausedMs = 5_000;
  now = REQUEST_MS_MAX;
  out.tick();
  expect(kinds()).toEqual([]);
  now += anyPausedMs;
  out.tick();
  expect(kinds()).toEqual(["CLUSTERDOWN"]);
});

test("a read that is lost on a link is sent again soon, but not for ever", () => {
  read("r1");
  now = FORWARD_RETRY_MS - 1;
  out.tick();
  expect(sentNames()).toEqual(["r1"]);
  now = FORWARD_RETRY_MS;
  out.tick();
  expect(sentNames()).toEqual(["r1", "r1"]);
  expect(new Set(sent.map(({ forward }) => forward.id)).size).toBe(2);
  now = REQUEST_MS_MAX;
  out.tick();
  expect(requeued).toEqual([]);
  expect(replies.get("r1")).toMatchObject({ kind: "CLUSTERDOWN" });
  expect(out.inFlight).toBe(0);
});

test("the first reply of a slow leader to a read is used, and later replies are ignored", () => {
  const told: string[] = [];
  const retried = (): void => void told.push("retried");
  read("r1", A, retried);
  read("r2", A, retried);
  for (now = 0; now < 3 * FORWARD_RETRY_MS; now += FORWARD_RETRY_MS) out.tick();
  expect(sentNames()).toEqual(["r1", "r2", "r1", "r2", "r1", "r2"]);
  const ids = sent.map(({ forward }) => forward.id);
  out.onReply({ id: ids[0]!, reply: { type: "nil" } });
  expect([...replies.keys()]).toEqual(["r1"]);
  expect(told).toEqual([]);
  // This read's first attempt was lost, so the client's later reads may have overtaken it.
  out.onReply({ id: ids[3]!, reply: { type: "nil" } });
  expect([...replies.keys()]).toEqual(["r1", "r2"]);
  expect(told).toEqual(["retried"]);
  replies.clear();
  for (const id of ids) out.onReply({ id, reply: { type: "nil" } });
  expect(replies.size).toBe(0);
});

test("reads that are queued at the leader are not resent, unless later reads have overtaken them", () => {
  for (let n = 0; n < 4; n += 1) read(`r${n}`);
  // The leader answers each read just before FORWARD_RETRY_MS has passed. The reply to r1 is lost.
  for (const answered of [0, 2]) {
    now += FORWARD_RETRY_MS - 1;
    out.onReply({ id: sent[answered]!.forward.id, reply: { type: "nil" } });
    out.tick();
  }
  for (const [n, name] of ["young", "younger"].entries()) {
    expect(sent).toHaveLength(4 + n);
    read(name);
    now += FORWARD_RETRY_MS - 1;
    out.onReply({ id: sent[4 + n]!.forward.id, reply: { type: "nil" } });
    out.tick();
  }
  expect(sentNames().slice(6)).toEqual(["r1", "r3"]);
  expect([...replies.keys()]).toEqual(["r0", "r2", "young", "younger"]);
});

test("a read whose reply is too large to buffer is returned to its client, and other reads are retried", () => {
  const args = [utf8Bytes("k")];
  const postponed: number[] = [];
  const common = { spec: SPEC, args, slot: slot(1), redirect: false, allowStale: false, complete: () => {} };
  out.sendIdempotent(GROUP, A, { ...common, postpone: (bytes) => postponed.push(bytes) }, args, now);
  out.sendIdempotent(GROUP, A, common, args, now);
  for (const { forward } of sent) out.onReply({ id: forward.id, reply: undefined, declinedReplyBytes: 5_000_000 });
  expect(postponed).toEqual([5_000_000]);
  expect(requeued).toEqual([]);
  out.rerouteReturned();
  expect(requeued.map(({ request }) => request)).toEqual([common]);
  expect(out.inFlight).toBe(0);
});

test("returned reads go to the router together, once per iteration, in the order of their return", () => {
  for (let n = 0; n < 3; n += 1) read(`r${n}`);
  for (const { forward } of sent) out.onReply({ id: forward.id, reply: undefined });
  expect(requeued).toEqual([]);
  out.rerouteReturned();
  expect(namesOf(requeued)).toEqual(["r0", "r1", "r2"]);
  out.rerouteReturned();
  expect(requeued).toHaveLength(3);
});

test("when the leader changes, reads in flight to the old leader are rerouted at once", () => {
  read("r1");
  out.retarget(GROUP);
  expect(requeued).toEqual([]);
  leader = B;
  out.retarget(GROUP);
  expect(namesOf(requeued)).toEqual(["r1"]);
});

test("a read that the leader had to retry reports that before its reply", () => {
  const args = [utf8Bytes("k")];
  const told: string[] = [];
  const request: Request = {
    spec: SPEC,
    args,
    slot: slot(1),
    redirect: false,
    allowStale: false,
    retried: () => void told.push("retried"),
    complete: () => void told.push("complete"),
  };
  out.sendIdempotent(GROUP, A, request, args, now);
  out.onReply({ id: sent[0]!.forward.id, reply: { type: "nil" }, late: true });
  expect(told).toEqual(["retried", "complete"]);
});

test("a lost request to open a session is sent again", () => {
  write("w1");
  sent.splice(0);
  now = FORWARD_RETRY_MS;
  out.tick();
  serve();
  serve();
  expect(replies.get("w1")).toEqual({ type: "integer", value: 1 });
});

test("a write whose reply was lost is sent again and gets its original reply", () => {
  write("w1");
  serve();
  applySilently(1);
  now = FORWARD_RETRY_MS;
  out.tick();
  serve();
  expect(shard.applied).toEqual(["w1"]);
  expect(replies.get("w1")).toEqual({ type: "integer", value: 1 });
});

test("if the leader is slower than the retry interval, the reply to the first attempt is used", () => {
  write("w1");
  const opening = sent[0]!.forward;
  for (now = 0; now <= FORWARD_RETRY_MS; now += FORWARD_RETRY_MS) out.tick();
  out.onReply({ id: opening.id, reply: shard.apply(opening) });
  sent.splice(0, 2);
  const first = sent[0]!.forward;
  now += FORWARD_RETRY_MS;
  out.tick();
  expect(sentNames()).toEqual(["w1", "w1"]);
  out.onReply({ id: first.id, reply: shard.apply(first) });
  expect(replies.get("w1")).toEqual({ type: "integer", value: 1 });
  serve();
  expect(shard.applied).toEqual(["w1"]);
});

test("a write that every leader gave back had no effect, however often it was sent", () => {
  write("w1");
  serve();
  now = FORWARD_RETRY_MS;
  out.tick();
  expect(sentNames()).toEqual(["w1", "w1"]);
  for (const { forward } of sent) out.onReply({ id: forward.id, reply: undefined });
  leader = undefined;
  now = LEADER_WAIT_MS;
  out.tick();
  expect(kinds()).toEqual(["CLUSTERDOWN"]);
});

test.each([500, 1_200, 1_950])(
  "a write whose reply was lost completes within 5 s if another one follows every %i ms",
  (gapMs) => {
    write("lost");
    serve();
    applySilently(1);
    for (now = 50; now < 5_000; now += 50) {
      if (now % gapMs === 0) write(`w${now}`);
      out.tick();
      serve();
    }
    expect(replies.has("lost")).toBe(true);
  },
);

test("a write whose reply was lost is sent again although other writes are answered", () => {
  write("first");
  serve();
  applySilently(1);
  for (now = 0; now <= SESSION_OVERTAKEN_MS; now += SESSION_OVERTAKEN_MS / 5) {
    write(`w${now}`);
    serve();
    out.tick();
    expect(replies.has("first")).toBe(false);
  }
  expect(sentNames()).toEqual(["first"]);
  serve();
  expect(replies.get("first")).toEqual({ type: "integer", value: 1 });
  expect(new Set(kinds())).toEqual(new Set(["integer"]));
});

test("a write with an unknown outcome is sent again, and later writes do not wait for ever", () => {
  write("w1");
  serve();
  write("w2");
  for (const { forward } of sent.splice(0)) {
    out.onReply({ id: forward.id, reply: { type: "error", kind: "INDETERMINATE", text: "" } });
  }
  out.tick();
  serve();
  serve();
  expect(shard.applied).toEqual(["w1", "w2"]);
  expect(kinds()).toEqual(["integer", "integer"]);
});

test("the memory of pending requests is bounded, and is released when they are answered or refused", () => {
  for (let i = 1; i < FORWARDS_INFLIGHT_MAX; i += 1) write(`w${i}`);
  expect(out.isFull).toBe(false);
  write("last");
  expect(out.isFull).toBe(true);
  leader = undefined;
  out.onLinkDown(A);
  now = REQUEST_MS_MAX;
  out.tick();
  expect(replies.size).toBe(FORWARDS_INFLIGHT_MAX);
  expect(out.isFull).toBe(false);
});

test("other writes overtake a large one, which has a session and more time of its own", () => {
  const [first, second] = ["a".repeat(2_000), "b".repeat(2_000)];
  write(first);
  write(second);
  serve();
  const large = sent.splice(0);
  expect(large).toHaveLength(1);
  write("small");
  serve();
  serve();
  expect(shard.applied).toEqual(["small"]);
  now = REQUEST_MS_MAX + FORWARD_OVERTAKEN_MS;
  out.tick();
  expect([sent, replies.size]).toEqual([[], 1]);
  // The reply is lost, so the write is sent again and takes effect once.
  shard.apply(large[0]!.forward);
  now = FORWARD_RETRY_MS + LARGE.extraMs;
  out.tick();
  serve();
  serve();
  expect(shard.applied).toEqual(["small", first, second]);
  expect(kinds()).toEqual(["integer", "integer", "integer"]);
});

test("a large write gets no extra time if its shard has no leader", () => {
  write("a".repeat(2_000));
  serve();
  leader = undefined;
  now = REQUEST_MS_MAX;
  out.tick();
  expect(kinds()).toEqual(["INDETERMINATE"]);
});

test("requests to a coordinator that has a leader wait longer, and the repetitions of a read have one id", () => {
  map.coordinator = GROUP;
  write("w");
  serve();
  read("r");
  for (; now < COORDINATED_MS_MAX; now += FORWARD_RETRY_MS) out.tick();
  expect(replies.size).toBe(0);
  expect(new Set(sent.flatMap(({ forward }) => (forward.sessionHeader ? [] : [forward.id]))).size).toBe(2);
  out.tick();
  expect(kinds()).toEqual(["INDETERMINATE", "CLUSTERDOWN"]);
});

test.each([
  ["in the coordinator's queue", GROUP],
  ["that wait for room in a shard", groupId(9)],
])("the release of a reply overtakes the requests %s without leaving a gap", (_, coordinator) => {
  map.coordinator = coordinator;
  write("queued");
  serve();
  const queued = sent.splice(0);
  write("release", RELEASE_REPLY);
  serve();
  serve();
  sent.push(...queued);
  serve();
  out.tick();
  expect([shard.applied, sent]).toEqual([["release", "queued"], []]);
});

test("the first write after a session's idle time has a definite outcome, even if it is sent twice", () => {
  write("w1");
  serve();
  serve();
  now = SESSION_IDLE_MS;
  out.tick();
  shard.expireSessions();
  write("w2");
  now += FORWARD_RETRY_MS;
  out.tick();
  // The coordinator's queue answers only the latest copy.
  sent.shift();
  serve();
  serve();
  expect(kinds()).toEqual(["integer", "integer"]);
});

function endAttempt({ id }: Forward, { reply }: Ending): void {
  if (reply !== "lost") out.onReply({ id, reply: reply === "returned" ? undefined : reply });
}

const REPLY_DROPPED: Ending = { ...refused("SESSIONACKED"), mayTakeEffect: true };

test.each(pairsOf([DONE, UNKNOWN, LOST, RETURNED, REPLY_DROPPED, ...SESSION_REFUSALS]))(
  "a write in the node's session: %s",
  (_, first, second) => {
    const endings: Ending[] = [];
    write("w");
    for (; now <= 2 * REQUEST_MS_MAX; now += FORWARD_RETRY_MS) {
      out.tick();
      for (let next = sent.shift(); next !== undefined; next = sent.shift()) {
        const { forward } = next;
        if (forward.opcode === Opcode.sessionOpen) {
          // A new session would not deduplicate the write.
          expect(anyMayTakeEffect(endings)).toBe(false);
          out.onReply({ id: forward.id, reply: shard.apply(forward) });
          continue;
        }
        const ending = [first, second][endings.length] ?? RETURNED;
        endings.push(ending);
        endAttempt(forward, ending);
      }
    }
    expect(admitEffect(replies.values())).toEqual([anyMayTakeEffect(endings)]);
  },
);

test.each(["WRONGTYPE", "CLUSTERDOWN", NEEDS_COORDINATOR.kind])(
  "a stored %s holds for all attempts in the node's session",
  (kind) => {
    write("w");
    serve();
    out.onLinkDown(A);
    out.retarget(GROUP);
    endAttempt(sent[1]!.forward, refused(kind));
    expect(kinds()).toEqual([kind]);
  },
);

/** Sends a write twice, and ends the attempts in order. */
function sendTwice(group: GroupId, fields: Partial<Request>, endings: readonly Ending[]): void {
  const complete = (reply: Reply): void => void replies.set(String(replies.size), reply);
  const request = { spec: SPEC, args: [], slot: slot(1), redirect: false, allowStale: false, complete, ...fields };
  out.sendIdempotent(group, A, request, [], now);
  now += FORWARD_RETRY_MS;
  out.tick();
  for (const [at, ending] of endings.entries()) endAttempt(sent[at]!.forward, ending);
  now += REQUEST_MS_MAX;
  out.tick();
}

// The first reply completes these writes, while the other attempt can still take effect.
test.each(pairsOf([DONE, UNKNOWN, LOST, RETURNED, ...REFUSALS, ...SESSION_REFUSALS]))(
  "a write in a client's session: %s",
  (_, ...endings) => {
    sendTwice(GROUP, { sessionHeader: { session: 8192, sequence: 2, ackedBelow: 2 } }, endings);
    expect(admitEffect(replies.values())).toEqual([true]);
  },
);

test.each(pairsOf([DONE, UNKNOWN, LOST, refused("CONFLICT"), ...REFUSALS]))(
  "a write to the meta group: %s",
  (_, ...endings) => {
    let retries = 0;
    sendTwice(META_GROUP, { retried: () => void (retries += 1) }, endings);
    if (endings.find((ending) => ending !== LOST)?.name === "CONFLICT")
      expect([kinds(), retries > 0]).toEqual([["CONFLICT"], true]);
    else expect(admitEffect(replies.values())).toEqual([true]);
  },
);

/** Sends two writes in an open session and a read, and returns their messages. */
function sendThree(): Forward[] {
  write("a");
  write("b");
  const { forward } = sent.shift()!;
  out.onReply({ id: forward.id, reply: shard.apply(forward) });
  read("r");
  return sent.splice(0).map((message) => message.forward);
}

test("the timer that resends counts from when the link was last full", () => {
  sendThree();
  queuedUntilMs = 2 * FORWARD_RETRY_MS;
  now = queuedUntilMs + FORWARD_RETRY_MS - 1;
  out.tick();
  expect(sent).toEqual([]);
  now += 1;
  out.tick();
  expect(sent).toHaveLength(3);
});

test("only a request whose reply was dropped is sent again, at once, and a write takes effect once", () => {
  const [a, , r] = sendThree() as [Forward, Forward, Forward];
  shard.apply(a);
  for (const { id } of [a, a, r, r]) out.onReplyDropped(id);
  expect(sent.map(({ forward }) => forward.args)).toEqual([a.args, r.args]);
  out.onReply({ id: sent[0]!.forward.id, reply: shard.apply(sent[0]!.forward) });
  expect([shard.applied, replies.get("a")]).toEqual([["a"], { type: "integer", value: 1 }]);
});
