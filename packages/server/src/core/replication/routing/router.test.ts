import { beforeEach, expect, test } from "vitest";
import {
  COORDINATED_MS_MAX,
  type GroupId,
  groupId,
  isServedLevel,
  LARGE_REQUEST_LIMITS,
  LEADER_CHANGE_MS,
  LEADER_WAIT_MS,
  LEVEL_NEWEST,
  LEVEL_SERVED_MIN,
  type NodeId,
  nodeId,
  SherdError,
  slot,
  utf8,
  utf8Bytes,
} from "../../base/index.ts";
import {
  type CommandSpec,
  commandByName,
  type ErrorReply,
  type Reply,
  transactions,
} from "../../execution/commands/index.ts";
import { Opcode } from "../../execution/state-machine/index.ts";
import type { ClusterMap } from "../cluster/index.ts";
import { LeaderEligibility } from "../leadership/leader-eligibility.ts";
import type { Replica, Request } from "../replica/index.ts";
import type { RoutingDependencies } from "./dependencies.ts";
import { Router } from "./router.ts";

const GROUP = groupId(1);
const SELF = nodeId("a".repeat(40));
const OTHER = nodeId("b".repeat(40));
const SET = commandByName(utf8Bytes("set")) as CommandSpec;
const GET = commandByName(utf8Bytes("get")) as CommandSpec;
const REFUSAL: ErrorReply = { type: "error", kind: "MISCONF", text: "no room" };

/** The local replica, which records what the router submits. */
interface FakeReplica {
  leads: boolean;
  canSubmit: boolean;
  hasWritesInDoubt: boolean;
  hasRoomForReads: boolean;
  steppedDownMs: number;
  serves: boolean;
  voters: number[];
  /** The format level. */
  level: number;
  readonly given: string[];
  /** The arrival times of the submitted reads. */
  readonly arrivedMs: number[];
}

let now: number;
let replica: FakeReplica | undefined;
let remote: NodeId | undefined;
let eligibility: LeaderEligibility;
/** The group's replicas in the cluster map. */
let members: readonly number[];
/** Writes are in flight in the node's session with the shard. */
let busy: boolean;
let forwarded: string[];
/** `name reply`, in the order of their completion. */
let done: string[];
let proposed: Request[];
/** Why the newest level will not be in force soon. */
let obstacle: string | undefined;
let coordinator: GroupId | undefined;
let router: Router;

beforeEach(() => {
  now = 0;
  replica = {
    leads: true,
    canSubmit: true,
    hasWritesInDoubt: false,
    hasRoomForReads: true,
    steppedDownMs: Number.NEGATIVE_INFINITY,
    serves: true,
    voters: [1, 2, 3],
    level: LEVEL_NEWEST,
    given: [],
    arrivedMs: [],
  };
  remote = undefined;
  coordinator = undefined;
  forwarded = [];
  done = [];
  proposed = [];
  eligibility = new LeaderEligibility({ isDisputed: false });
  members = [1, 2, 3];
  busy = false;
  const map = {
    get current(): ClusterMap {
      const addresses = { host: "10.0.0.2", clusterPort: 7379 };
      const shards = [{ group: GROUP, replicas: members }];
      return { shards, coordinator, nodes: new Map([[OTHER, { addresses }]]) } as unknown as ClusterMap;
    },
  };
  const replicas = { get: () => replicaHere() } as unknown as ReadonlyMap<GroupId, Replica>;
  const hints = { reachableLeader: () => (replica?.leads === true ? SELF : remote) };
  obstacle = "c is old";
  const upgrade = {
    obstacleTo() {
      return obstacle;
    },
  };
  const dependencies = {
    self: SELF,
    name: "here",
    map,
    replicas,
    hints,
    timeouts: { pausedMs: () => 0 },
    eligibility,
    fullDiskHandover: { holdsWrites: () => false },
    clock: { isKnown: true, noteLowerings() {}, mayStepAhead: () => false, isFarAhead: () => false },
    coordinator: { handles: () => false },
    upgrade,
    largeRequests: LARGE_REQUEST_LIMITS,
    sessionIdleMs: Number.POSITIVE_INFINITY,
  } as unknown as RoutingDependencies;
  const forward = (args: readonly Uint8Array[]): void => void forwarded.push(utf8(args[0]!));
  const out = {
    isFull: false,
    hasWritesInFlight: () => busy,
    sendInSession: (_group: GroupId, _request: Request, args: readonly Uint8Array[]) => forward(args),
    sendIdempotent: (_group: GroupId, _to: NodeId, _request: Request, args: readonly Uint8Array[]) => forward(args),
  };
  router = new Router(dependencies, { nowMs: () => now }, out);
});

function replicaHere(): Replica | undefined {
  if (replica === undefined) return undefined;
  const { given, arrivedMs, level } = replica;
  const requests = {
    hasServedLevel: isServedLevel(level),
    ...replica,
    submitWrite: (request: Request, args: readonly Uint8Array[]) => {
      proposed.push(request);
      given.push(utf8(args[0]!));
    },
    submitRead: (_request: Request, args: readonly Uint8Array[], atMs: number) => {
      given.push(utf8(args[0]!));
      arrivedMs.push(atMs);
    },
    readStale: (_request: Request, args: readonly Uint8Array[]) => void given.push(utf8(args[0]!)),
  };
  const corruption = new SherdError("SHERD_STORE_DAMAGED", "a block");
  return {
    ...replica,
    group: GROUP,
    id: 1,
    stateMachine: { level, applied: { logTimeMs: 0, confState: { voters: replica.voters } } },
    corruption,
    requests,
  } as unknown as Replica;
}

const shown = (reply: Reply): string => (reply.type === "error" ? reply.kind : reply.type);

function client(name: string, spec: CommandSpec = SET): Request {
  const complete = (reply: Reply): void => void done.push(`${name} ${shown(reply)}`);
  const retried = (): void => void done.push(`${name} retried`);
  const args = [utf8Bytes(name), utf8Bytes("v")];
  return { spec, args, slot: slot(1), redirect: false, allowStale: false, complete, retried };
}

/** Returns a write that this node has forwarded to itself. */
function own(name: string, sessionHeader = { session: 1, sequence: 1, ackedBelow: 1 }): Request {
  const returnToSender = (): void => void done.push(`${name} given back`);
  return { ...client(name), sessionHeader, returnToSender };
}

const route = (request: Request): void => router.route(GROUP, request, request.args);
const routeOwn = (request: Request): void => router.routeSelfForwarded(GROUP, request, request.args);

test("what this node forwarded to itself does not queue behind requests that wait for its answer", () => {
  replica!.leads = false;
  route(client("waits"));
  replica!.leads = true;
  routeOwn(own("own"));
  expect(replica!.given).toEqual(["own"]);
  router.drain(GROUP);
  expect(replica!.given).toEqual(["own", "waits"]);
});

test("a request that this node forwarded to itself is returned if the node is not the leader or is overloaded", () => {
  replica!.canSubmit = false;
  routeOwn(own("no room"));
  replica!.leads = false;
  routeOwn(own("not led"));
  replica = undefined;
  routeOwn(own("not here"));
  remote = OTHER;
  routeOwn(own("led elsewhere"));
  expect(done).toEqual(["no room given back", "not led given back", "not here given back", "led elsewhere given back"]);
  expect(router.waiting).toBe(0);
  expect(forwarded).toEqual([]);
});

test("a leader refuses a client's command at once, and a session's command by proposing a refusal", () => {
  eligibility.diskFull = true;
  route(client("direct"));
  expect(done).toEqual(["direct MISCONF"]);
  expect(replica!.given).toEqual([]);
  const sessionHeader = { session: 9, sequence: 4, ackedBelow: 3 };
  routeOwn(own("forwarded", sessionHeader));
  expect(replica!.given).toEqual(["MISCONF"]);
  expect(proposed[0]).toMatchObject({ sessionHeader, spec: { opcode: Opcode.refuse }, slot: slot(1) });
  proposed[0]!.complete(REFUSAL);
  proposed[0]!.returnToSender!();
  expect(done.slice(1)).toEqual(["forwarded MISCONF", "forwarded given back"]);
});

test("a local client in a session gets a reply if the leader cannot log the refusal of its write", () => {
  eligibility.diskFull = true;
  route({ ...client("once"), sessionHeader: { session: 9, sequence: 4, ackedBelow: 3, isFromClient: true } });
  router.requeue(GROUP, [{ request: proposed[0]!, args: proposed[0]!.args, arrivedMs: 0 }]);
  expect(done).toEqual(["once CLUSTERDOWN"]);
});

test("a write that older replicas would stop at waits for the shard's level, also within a transaction; a read does not", () => {
  const newer: CommandSpec = { ...SET, level: LEVEL_NEWEST };
  const exec: CommandSpec = { ...transactions.write, commandsIn: () => [{ spec: newer, args: client("new").args }] };
  replica!.level = LEVEL_NEWEST - 1;
  route(client("known"));
  route(client("new", newer));
  route(client("exec", exec));
  route(client("read", { ...GET, level: LEVEL_NEWEST }));
  expect(done).toEqual(["new ERR", "exec ERR"]);
  replica!.level = LEVEL_NEWEST;
  route(client("new", newer));
  expect(replica!.given).toEqual(["known", "read", "new"]);
});

test("a command that needs a higher level fails at once if the obstacle is known, and otherwise at its timeout", () => {
  const texts: string[] = [];
  const complete = (reply: Reply): void => void texts.push(reply.type === "error" ? reply.text : reply.type);
  replica!.level = LEVEL_NEWEST - 1;
  route({ ...client("write", { ...SET, level: LEVEL_NEWEST }), complete });
  expect(texts).toEqual([expect.stringMatching(/^SHERD_LEVEL_NOT_YET: c is old\. .*sherd cluster upgrade/)]);
  obstacle = undefined;
  route({ ...client("write", { ...SET, level: LEVEL_NEWEST }), complete });
  expect(texts).toHaveLength(1);
  now = LEADER_WAIT_MS;
  router.tick();
  expect(texts[1]).toMatch(/^SHERD_LEVEL_NOT_YET: the newest level is not in force yet\./);
});

test("such a write waits while the level is about to rise, as in a new cluster", () => {
  replica!.level = LEVEL_NEWEST - 1;
  obstacle = undefined;
  route(client("write", { ...SET, level: LEVEL_NEWEST }));
  router.tick();
  expect([replica!.given, done]).toEqual([[], []]);
  replica!.level = LEVEL_NEWEST;
  router.tick();
  expect(replica!.given).toEqual(["write"]);
});

test("only the leader refuses a command; other nodes forward it", () => {
  eligibility.diskFull = true;
  replica!.leads = false;
  remote = OTHER;
  route(client("w1"));
  expect(forwarded).toEqual(["w1"]);
});

test("returned requests go before queued ones, in order, and reads are told that they are retried", () => {
  replica!.leads = false;
  route(client("later"));
  const items = [client("r1", GET), client("r2", GET)].map((request) => ({
    request,
    args: request.args,
    arrivedMs: 0,
  }));
  router.requeue(GROUP, items);
  expect(done).toEqual(["r1 retried", "r2 retried"]);
  replica!.leads = true;
  router.drain(GROUP);
  expect(replica!.given).toEqual(["r1", "r2", "later"]);
  expect(router.waiting).toBe(0);
});

test("without a leader a request times out, counted from its first arrival", () => {
  replica!.leads = false;
  now = 1_000;
  route(client("young"));
  const old = client("old", GET);
  router.requeue(GROUP, [{ request: old, args: old.args, arrivedMs: 0 }]);
  now = LEADER_WAIT_MS;
  router.tick();
  expect(done).toEqual(["old retried", "old CLUSTERDOWN"]);
  expect(router.waiting).toBe(1);
});

test("an old request that a former leader returns waits for one election", () => {
  replica!.leads = false;
  now = 2 * LEADER_WAIT_MS;
  replica!.steppedDownMs = now;
  const old = client("old");
  router.requeue(GROUP, [{ request: old, args: old.args, arrivedMs: 0 }]);
  router.tick();
  expect(router.waiting).toBe(1);
  now += LEADER_CHANGE_MS;
  router.tick();
  expect(done).toEqual(["old retried", "old CLUSTERDOWN"]);
});

test("an old read that another node returns waits for one election", () => {
  replica!.leads = false;
  now = 2 * LEADER_WAIT_MS;
  const old = client("old", GET);
  router.requeue(GROUP, [{ request: old, args: old.args, arrivedMs: 0 }]);
  now += LEADER_CHANGE_MS - 1;
  router.tick();
  remote = OTHER;
  router.drain(GROUP);
  expect({ done, forwarded }).toEqual({ done: ["old retried"], forwarded: ["old"] });
});

test("a request that times out for lack of capacity reports that, and not a missing leader", () => {
  const texts: string[] = [];
  const complete = (reply: Reply): void => void texts.push(reply.type === "error" ? reply.text : reply.type);
  replica!.canSubmit = false;
  route({ ...client("here"), complete });
  now = LEADER_WAIT_MS;
  router.tick();
  replica!.leads = false;
  route({ ...client("nobody leads"), complete });
  now += LEADER_WAIT_MS;
  router.tick();
  expect(texts).toEqual([
    "The shard's leader has too much to do",
    "The shard has no leader (shard 1); see sherd status, or sherd cluster recover if its quorum is lost for good",
  ]);
});

test("a request waits longer for room at the coordinator", () => {
  coordinator = GROUP;
  replica!.canSubmit = false;
  route(client("waiting"));
  now = COORDINATED_MS_MAX - 1;
  router.tick();
  expect(done).toEqual([]);
  now += 1;
  router.tick();
  expect(done).toEqual(["waiting CLUSTERDOWN"]);
});

test("a read that waits for a route keeps its arrival time", () => {
  replica!.canSubmit = false;
  now = 1_000;
  route(client("waits", GET));
  replica!.canSubmit = true;
  now = 1_500;
  router.drain(GROUP);
  route(client("comes", GET));
  expect(replica!.given).toEqual(["waits", "comes"]);
  expect(replica!.arrivedMs).toEqual([1_000, 1_500]);
});

test("reads of READONLY connections wait here, in order, while the replica is at its limit", () => {
  replica!.leads = false;
  replica!.hasRoomForReads = false;
  remote = OTHER;
  route({ ...client("r1", GET), allowStale: true });
  replica!.hasRoomForReads = true;
  route({ ...client("r2", GET), allowStale: true });
  expect(replica!.given).toEqual([]);
  expect(router.waiting).toBe(2);
  router.tick();
  expect(replica!.given).toEqual(["r1", "r2"]);
  expect(forwarded).toEqual([]);
});

test("a shard whose only replica does not serve reports why at once; otherwise the request goes to another replica", () => {
  replica!.leads = false;
  replica!.serves = false;
  remote = OTHER;
  route(client("w1"));
  expect(forwarded).toEqual(["w1"]);
  members = [1];
  route(client("w2"));
  route(client("r", GET));
  expect(done).toEqual(["w2 CLUSTERDOWN", "r CLUSTERDOWN"]);
  expect(forwarded).toEqual(["w1"]);
});

test("a write stays behind its shard's writes in the session, even after a leader change", () => {
  busy = true;
  route(client("w1"));
  expect(replica!.given).toEqual([]);
  replica!.leads = false;
  router.drain(GROUP);
  expect(forwarded).toEqual(["w1"]);
  busy = false;
  replica!.leads = true;
  route(client("w2"));
  expect(replica!.given).toEqual(["w2"]);
});

test("writes wait for the outcome of locally proposed writes; redirected clients and reads do not", () => {
  replica!.leads = false;
  replica!.hasWritesInDoubt = true;
  remote = OTHER;
  route(client("w1"));
  expect(router.waiting).toBe(1);
  router.route(groupId(2), { ...client("moved"), redirect: true }, []);
  expect(done).toEqual(["moved MOVED"]);
  replica!.hasWritesInDoubt = false;
  router.drain(GROUP);
  expect(forwarded).toEqual(["w1"]);
});

test("a request for the coordinator is forwarded even if its client follows redirections or accepts stale reads", () => {
  coordinator = GROUP;
  replica!.leads = false;
  remote = OTHER;
  route({ ...client("redirected"), redirect: true });
  route({ ...client("stale", GET), allowStale: true });
  expect([forwarded, done, replica!.given]).toEqual([["redirected", "stale"], [], []]);
});

test("a new replica serves stale reads only once it votes", () => {
  replica!.leads = false;
  remote = OTHER;
  for (const [name, voters] of Object.entries({ empty: [], learner: [2, 3], voter: [1, 2, 3] })) {
    replica!.voters = voters;
    route({ ...client(name, GET), allowStale: true });
  }
  expect([forwarded, replica!.given]).toEqual([["empty", "learner"], ["voter"]]);
});

test("a follower serves stale reads only once it has applied the raise from an old level", () => {
  replica!.leads = false;
  remote = OTHER;
  for (const [name, level] of Object.entries({ old: LEVEL_SERVED_MIN - 1, raised: LEVEL_SERVED_MIN })) {
    replica!.level = level;
    route({ ...client(name, GET), allowStale: true });
  }
  expect([forwarded, replica!.given]).toEqual([["old"], ["raised"]]);
});
