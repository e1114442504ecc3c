import { expect, test } from "vitest";
import { bootCounter, directoryId, latin1, nodeId, TICK_MS } from "../base/index.ts";
import type { ConnectionHandler } from "../env/index.ts";
import type { ClusterMap, JoinReply } from "../replication/cluster/index.ts";
import { JoinClient, type JoinKeys } from "./join-client.ts";
import { NEEDS_TOKEN } from "./peer-gate.ts";
import { addresses, hex, type TestCluster, type TestNode, testEnv } from "./testing/cluster.ts";
import { expectAllUp, startAll, type Three, three } from "./testing/three.ts";

const SECRET = "0123456789abcdef".repeat(4);
const TOKEN_HASH = "7".repeat(64);
const withDefault = (rules: string): ClusterMap["users"] => ({ version: 1, list: [{ name: "default", rules }] });
const PASSWORD = withDefault(`on #${"ab".repeat(32)} ~* &* +@all`);

/** Three nodes whose maps have the secret. They have not been started. */
function withSecret(users = PASSWORD): Three {
  const made = three();
  const tokens = [
    { hash: TOKEN_HASH, untilMs: 1 },
    { hash: "expired", untilMs: 0 },
  ];
  const membership = { version: 1, copies: 3, nextReplica: 1, leaving: [], removed: [], former: [], tokens };
  for (const node of made.all) {
    const peerSecret = { value: SECRET, pending: [] };
    node.mapFields = { version: 1, users, peerSecret, membership: { ...membership, firstId: node.clusterId } };
  }
  return made;
}

const planOf = ({ all }: Three): ReturnType<TestNode["planned"]>[] => all.map((node) => node.planned());

function askToJoin(cluster: TestCluster, seeds: string[], keys: JoinKeys): readonly JoinReply[] {
  const directory = directoryId(hex("guest"));
  const info = { id: nodeId(directory), name: "guest", addresses: addresses("guest:1"), directory };
  const env = testEnv(
    () => cluster.world.random32(),
    () => {},
  );
  let replies: readonly JoinReply[] | undefined;
  const done = (all: readonly JoinReply[]): void => {
    replies = all;
  };
  const request = { info: { ...info, bootCounter: bootCounter(1) } };
  const client = new JoinClient(env, cluster.world.bind("guest", 1), seeds, request, done, keys);
  while (replies === undefined) {
    cluster.pass(TICK_MS);
    client.tick();
  }
  return replies;
}

/** Passes all connections to `at` on to `to`. `edit` sees and may change each chunk. */
function forward(cluster: TestCluster, at: string, to: string, edit: (bytes: Uint8Array) => void = () => {}): void {
  const [own, target] = [addresses(at), addresses(to)];
  const network = cluster.world.bind(own.host, own.peerPort);
  network.listen((near) => {
    const early: Uint8Array[] = [];
    let isOpen = false;
    const pipe = (write: (bytes: Uint8Array) => void, close: () => void): Omit<ConnectionHandler, "onOpen"> => ({
      onData: (bytes) => {
        const copy = bytes.slice();
        edit(copy);
        write(copy);
      },
      onDrain: () => {},
      onClose: close,
    });
    const far = network.dial(target.host, target.peerPort, {
      ...pipe(near.write.bind(near), () => near.close()),
      onOpen: () => {
        isOpen = true;
        for (const bytes of early) far.write(bytes);
      },
    });
    const toFar = (bytes: Uint8Array): void => void (isOpen ? far.write(bytes) : early.push(bytes));
    return { ...pipe(toFar, () => far.close()), onOpen: () => {} };
  });
}

test("members with the secret connect, also through a relay", () => {
  const { cluster, a, b, all } = withSecret();
  cluster.world.separate(a.at, b.at);
  startAll(all);
  cluster.pass(5_000);
  expectAllUp(all);
  expect(a.peers?.healthOf(b.id)?.state).toBe("relayed");
});

test.each([
  ["no secret", undefined],
  ["another secret", { value: "f".repeat(64), pending: [] }],
])("a node with a member's ids and %s learns nothing and changes nothing", (_, peerSecret) => {
  const { cluster, a, b, c, all } = withSecret();
  c.mapFields = { version: 1, peerSecret };
  c.boots = 100;
  startAll(all);
  cluster.pass(5_000);
  expectAllUp([a, b]);
  expect(c.events).toEqual([]);
  expect(c.peers?.known().get(a.id)?.directory).toBeUndefined();
  expect(a.peers?.known().get(c.id)?.bootCounter).toBe(0);
  for (const node of [a, c]) expect(node.logs.join()).toContain("SHERD_PEER_SECRET");
});

test.each([
  ["on nopass ~* &* +@all", true],
  ["on nopass ~* &* +@all -@admin", false],
  ["off ~* &* +@all", false],
])("if the default user is `%s`, a node without the secret is admitted: %s", (rules, isAdmitted) => {
  const { cluster, a, c, all } = withSecret(withDefault(rules));
  c.mapFields = {};
  startAll(all);
  cluster.pass(2_000);
  expect(a.isUp(c)).toBe(isAdmitted);
});

test("node certificates replace the secret", () => {
  const { cluster, c, all } = withSecret();
  c.mapFields = {};
  for (const node of all) node.credentials = { hasCertificates: true };
  startAll(all);
  cluster.pass(2_000);
  expectAllUp(all);
});

test("an older version is still told that it is too old", () => {
  const made = withSecret();
  const { cluster, a, c, all } = made;
  a.recorded = { directoryLevel: 10, minPeerLevel: 10, deadNodes: [] };
  c.mapFields = {};
  c.newest = 9;
  startAll(all);
  cluster.pass(2_000);
  expect(c.events).toContain("refused SHERD_LEVEL_TOO_LOW");
});

test("a stranger who passes the handshake on from a member's former port gets no link", () => {
  const made = withSecret();
  const { cluster, a, b } = made;
  const plan = planOf(made);
  b.at = "hostB:2";
  forward(cluster, "hostB:1", b.at);
  cluster.world.separate(a.at, b.at);
  for (const node of [a, b]) node.start(plan);
  cluster.pass(5_000);
  expect(a.knows(b)).toBe(b.at);
  expect(a.logs.join()).toContain("another address than the one that it advertises");
  cluster.world.rejoin();
  cluster.pass(5_000);
  expectAllUp([a, b]);
});

test.each([
  [SECRET, "in"],
  [TOKEN_HASH, "in"],
  ["expired", "no"],
  [undefined, "no"],
])("a join request with the key %s gets the reply %s, and no key is on the wire", (key, kind) => {
  const { cluster, a, all } = withSecret();
  startAll(all);
  let wire = "";
  forward(cluster, "tap:1", a.at, (bytes) => {
    wire += latin1(bytes);
  });
  const replies = askToJoin(cluster, ["tap:1"], { keys: key === undefined ? [] : [key], expectsProof: false });
  expect(replies).toEqual([
    { kind, cluster: a.clusterId, ...(kind === "in" ? { secret: SECRET } : { detail: NEEDS_TOKEN }) },
  ]);
  expect(wire).toContain(`"kind":"${kind}"`);
  for (const hidden of [SECRET, TOKEN_HASH]) expect(wire).not.toContain(hidden);
});

test("a joining node believes no admission by a stranger", () => {
  const { cluster, a, c, all } = withSecret();
  c.mapFields = {};
  startAll(all);
  const kindsAt = (seeds: string[], keys: JoinKeys): string[] => {
    const replies = askToJoin(cluster, seeds, keys);
    cluster.world.kill("guest:1");
    return replies.map(({ kind }) => kind);
  };
  expect(kindsAt([c.at], { keys: [], expectsProof: false })).toEqual(["in"]);
  expect(kindsAt([c.at], { keys: [TOKEN_HASH], expectsProof: true })).toEqual(["no"]);
  expect(kindsAt([c.at, a.at], { keys: [], expectsProof: false })).toEqual(["no", "no"]);
});

test("the key of a join token does not make a node a peer", () => {
  const { cluster, a, c, all } = withSecret();
  c.mapFields = {};
  c.credentials = { otherSecrets: [TOKEN_HASH] };
  startAll(all);
  cluster.pass(2_000);
  expect(a.isUp(c)).toBe(false);
});

test("a corrupt file of the secret stops the start", () => {
  const made = withSecret();
  const { a } = made;
  a.start(planOf(made));
  a.kill();
  const file = a.files.get("secret") as Uint8Array;
  file[30] = (file[30] as number) ^ 1;
  expect(() => a.start(planOf(made))).toThrow("SHERD_DATA_FORMAT");
});
