import { expect, test } from "vitest";
import { AUTH_FAILURES_MAX, LEADER_WAIT_MS, utf8Bytes } from "../../base/index.ts";
import { testSecrets } from "../../execution/acl/testing/rules.ts";
import { UNAUTHENTICATED_ARG_BYTES_MAX } from "../../execution/resp/input-limits.ts";
import { SHUTDOWN_IDLE_MS } from "./connection.ts";
import { type World, world } from "./testing/world.ts";

const NOT_IN = "-NOAUTH Authentication required.";
const WRONG = "-WRONGPASS invalid username-password pair or user is disabled.";
const LOADING = expect.stringMatching(/^-LOADING the node has not loaded/) as string;
const PW = testSecrets.sha256Hex(utf8Bytes("pw"));

/** A node that has just started. It knows Alice from its last run, and has not heard from the meta group. */
function justStarted(rulesOfDefault = "on nopass ~* &* +@all"): World {
  const list = [
    { name: "alice", rules: `on #${PW} ~* &* +@all` },
    { name: "guest", rules: "on nopass ~* &* +@all" },
    { name: "default", rules: rulesOfDefault },
  ];
  return world({ mapIsCurrent: false, users: { version: 5, list } });
}

test("after a start, a client without a password waits for the users to load, and is admitted if there are none", () => {
  const { node, client } = justStarted();
  client.pipeline(["SET", "a", "x".repeat(UNAUTHENTICATED_ARG_BYTES_MAX + 1)], ["STRLEN", "a"]);
  client.send("PING");
  expect([client.take(), client.paused, node.executed]).toEqual([[], true, []]);
  node.hearOfMap();
  node.iterate();
  expect(client.take()).toEqual(["OK", UNAUTHENTICATED_ARG_BYTES_MAX + 1, "PONG"]);
  expect(client.paused).toBe(false);
});

test("after a start, waiting commands are rejected if a password turns out to be required", () => {
  const { node, client } = justStarted();
  client.pipeline(["SET", "a", "1"], ["AUTH", "pw"], ["AUTH", "alice", "pw"], ["ACL", "WHOAMI"]);
  node.mapIsCurrent = true;
  node.changeUsers(
    (users) => [...users.filter(({ name }) => name !== "default"), { name: "default", rules: "on ~* &* +@all" }],
    () => {},
  );
  node.iterate();
  expect(client.take()).toEqual([NOT_IN, WRONG, "OK", "alice"]);
  expect(node.rows.size).toBe(0);
});

test("while the meta group stays unreachable, only a previously known password is accepted", () => {
  const { node, client, another, after, connections } = justStarted();
  client.send("GET", "a");
  expect(client.take()).toEqual([]);
  after(LEADER_WAIT_MS);
  expect(client.take()).toEqual([LOADING]);
  for (const command of [["GET", "a"], ["PING"], ["NOSUCH"], ["WATCH", "a"], ["ACL", "SETUSER", "x"], ["INFO"]]) {
    expect(client.ask(...command), command.join(" ")).toEqual(LOADING);
  }
  expect(client.ask("AUTH", "guest", "anything")).toEqual(LOADING);
  expect(client.ask("AUTH", "default", "")).toEqual(LOADING);
  expect(client.ask("HELLO", "3", "AUTH", "alice", "wrong")).toEqual(LOADING);
  // Redis behaves the same while it is loading.
  expect(client.ask("HELLO", "3")).toMatchObject({ server: "redis", proto: 3 });
  expect(client.ask("RESET")).toBe("RESET");
  expect(client.ask("AUTH", "alice", "pw")).toBe("OK");
  expect(client.ask("GET", "a")).toBe(null);
  // This value exceeds the limit for unauthenticated clients. Connecting early must not cost the client its connection.
  const early = another();
  const large = "x".repeat(UNAUTHENTICATED_ARG_BYTES_MAX + 1);
  early.pipeline(["SET", "a", large], ["MSET", ...Array.from({ length: 10 }, () => "x")], ["PING"]);
  early.pipeline(["MULTI"], ["SET", "a", large], ["EXEC"]);
  expect(early.take()).toEqual([LOADING, LOADING, LOADING, "OK", LOADING, expect.stringMatching(/^-EXECABORT/)]);
  const guesser = another();
  for (let n = 0; n < AUTH_FAILURES_MAX; n += 1) expect(guesser.ask("AUTH", "alice", `guess ${n}`)).toEqual(LOADING);
  expect([guesser.closed, node.warnings, connections.access.log.entries]).toEqual([true, [], []]);
  const unauthenticated = another();
  expect(unauthenticated.ask("PING")).toEqual(LOADING);
  node.hearOfMap();
  expect(unauthenticated.ask("PING")).toBe("PONG");
  expect(unauthenticated.ask("AUTH", "guest", "anything")).toBe("OK");
  expect(early.ask("SET", "a", large)).toBe("OK");
});

test("a client admitted with cached credentials is disconnected if its user turns out to be deleted", () => {
  const { node, client, after } = justStarted();
  after(LEADER_WAIT_MS);
  expect(client.ask("AUTH", "alice", "pw")).toBe("OK");
  node.mapIsCurrent = true;
  node.changeUsers(
    () => [],
    () => {},
  );
  node.iterate();
  expect(client.closed).toBe(true);
});

test("a node that knows that a password is required says so immediately, and accepts it", () => {
  const { client } = justStarted(`on #${PW} ~* &* +@all`);
  expect(client.ask("GET", "a")).toBe(NOT_IN);
  expect(client.ask("HELLO", "3")).toMatch(/^-NOAUTH/);
  expect(client.ask("AUTH", "pw")).toBe("OK");
  expect(client.ask("GET", "a")).toBe(null);
});

test("a transaction that began before the users were loaded runs neither as a whole nor command by command", () => {
  const { node, another, after } = justStarted();
  after(LEADER_WAIT_MS);
  const [before, within] = [another(), another()];
  before.pipeline(["MULTI"], ["SET", "a", "1"]);
  within.send("MULTI");
  node.hearOfMap();
  for (const client of [before, within]) client.pipeline(["SET", "b", "1"], ["EXEC"], ["PING"]);
  expect(before.take()).toEqual(["OK", LOADING, "QUEUED", expect.stringMatching(/^-EXECABORT/), "PONG"]);
  expect(within.take()).toEqual(["OK", "QUEUED", expect.stringMatching(/^-EXECABORT .* LOADING/), "PONG"]);
  expect(node.rows.size).toBe(0);
});

test("a node that shuts down does not wait for the users to load", () => {
  const { node, client, after } = justStarted();
  client.send("GET", "a");
  client.connection.beginShutdown();
  node.iterate();
  expect(client.take()).toEqual([LOADING]);
  after(SHUTDOWN_IDLE_MS);
  expect(client.closed).toBe(true);
});

/** The reply to an unknown step shows that the client has passed the permission checks. */
const MAY_RECOVER = expect.stringMatching(/^-ERR expected SURVEY/) as string;

test("a recovery needs no password if the last known users need none, unless the node knows no users", () => {
  const { node, client, after } = justStarted();
  after(LEADER_WAIT_MS);
  expect(client.ask("CLUSTER", "RECOVER", "step")).toEqual(MAY_RECOVER);
  node.map = { ...node.map, nodes: new Map() };
  expect(client.ask("CLUSTER", "RECOVER", "step")).toEqual(LOADING);
});

test("a client that needs a password cannot recover the cluster as the default user", () => {
  const { client } = world();
  client.connection.needsPassword = true;
  expect(client.ask("RESET")).toBe("RESET");
  expect(client.ask("CLUSTER", "RECOVER", "step")).toBe(NOT_IN);
});

test("only a user that may change users may recover the cluster", () => {
  for (const [rules, reply] of [
    ["+cluster", expect.stringMatching(/^-NOPERM .*setuser/)],
    ["+cluster +acl|setuser", MAY_RECOVER],
  ]) {
    const { client, after } = justStarted(`on nopass ~* &* -@all ${rules}`);
    after(LEADER_WAIT_MS);
    expect(client.ask("CLUSTER", "RECOVER", "step")).toEqual(reply);
  }
});

test("with closeWhenCutOff, a node that starts while it is cut off closes the connections that get LOADING", () => {
  const { node, client, another, after } = world({ mapIsCurrent: false }, { closeWhenCutOff: true });
  const idle = another();
  node.isCutOff = true;
  after(LEADER_WAIT_MS);
  expect(client.ask("PING")).toEqual(LOADING);
  after(1_000);
  node.iterate();
  expect([client.closed, idle.closed]).toEqual([true, false]);
});
