import { encodeCommand, textSlot } from "@sherd/client/protocol";
import { slot } from "sherd/core/base";
import { expect, test } from "vitest";
import { shown } from "../../server/src/core/execution/commands/testing/rows.ts";
import { SteadyScenario } from "./testing/steady-scenario.ts";
import { ClientConnection } from "./workload/connection.ts";

/** This is much less than the 2 s after which a leader withdraws an offer by itself. */
const STEP_MS = 100;
const SESSION_BASE = 2 ** 32;

/** A client that shows its replies without quotes. The keys a, b and c are in different shards. */
class Client {
  readonly #scenario: SteadyScenario;
  readonly #connection: ClientConnection;
  readonly #replies: string[] = [];

  constructor(scenario: SteadyScenario, node: number, redirect: boolean) {
    const { world, cluster } = scenario;
    this.#scenario = scenario;
    this.#connection = ClientConnection.open(world, world.random.stream("clients"), cluster.hosts[node]!, redirect, {
      onReply: (reply) => void this.#replies.push(shown(reply).replaceAll('"', "")),
      onBroken: () => undefined,
    })!;
  }

  send(line: string): void {
    this.#connection.send(encodeCommand(line.split(" ")));
  }

  /** Returns the reply, or undefined if the command is still waiting after one step. */
  ask(line: string): string | undefined {
    this.send(line);
    return this.reply();
  }

  reply(withinMs = STEP_MS): string | undefined {
    this.#scenario.runFor(withinMs);
    return this.#replies.shift();
  }

  /** Sends the command in a new session with the shard of `key`. */
  once(key: string, line: string): string | undefined {
    const session = this.ask(`sherd.open ${key} ${SESSION_BASE}`)?.replace(/\D/g, "");
    return this.ask(`sherd.once ${session} ${SESSION_BASE + 1} ${SESSION_BASE + 1} ${line}`);
  }

  close(): void {
    this.#connection.close();
  }
}

function start() {
  const scenario = new SteadyScenario();
  const connect = (node = 0, redirect = false): Client => new Client(scenario, node, redirect);
  return { scenario, connect, writer: connect(0), first: connect(1), second: connect(2) };
}

test("a wait takes nothing, and its attempt names only the key that has an element", () => {
  const { writer, first } = start();
  expect(first.ask("sherd.await 0 blpop {a}1 {a}2 0")).toBeUndefined();
  writer.ask("rpush {a}2 x");
  expect(first.reply()).toBe("[attempt {a}2 0]");
  expect(writer.ask("lrange {a}2 0 -1")).toBe("[x]");
  expect(first.ask("sherd.await 0 blpop {a}1 {a}2 0")).toBe("[attempt {a}1 {a}2 0]");
  expect(first.once("a", "blpop {a}2 0")).toBe("[{a}2 x]");
  expect(first.once("a", "blpop {a}2 0")).toBe("(nil)");
});

test("the time waited counts for the timeout and for the place in the queue", () => {
  const { writer, first, second } = start();
  expect(first.ask("sherd.await 4500 blpop a 5")).toBeUndefined();
  expect(first.reply(500)).toBe("(nil)");
  expect(first.ask("sherd.await 6000 resume blpop a 5")).toBe("(nil)");
  first.ask("sherd.await 0 blpop a 0");
  second.ask("sherd.await 9000000000000000000 resume blpop a 0");
  writer.ask("rpush a x y");
  expect([first.reply(), second.reply()]).toEqual([undefined, "[attempt a 0]"]);
  expect(second.once("a", "blpop a 0")).toBe("[a x]");
  expect(first.reply()).toBe("[attempt a 0]");
  // Without RESUME, a timeout that has passed does not hide an element.
  expect(second.ask("sherd.await 6000 blpop a 5")).toBe("[attempt a 5]");
});

test("invalid commands get their own errors", () => {
  const { first } = start();
  for (const line of ["x blpop a 0", "-1 blpop a 0", "0 get a", "0 resume", "0 sherd.await 0 blpop a 0"])
    expect(first.ask(`sherd.await ${line}`)).toMatch(/SHERD.AWAIT needs/);
  for (const line of ["blpop", "blpop a", "blpop a -1", "blmpop 0 9 a left", "blmove a", "xread block 0 streams a"])
    expect(first.ask(`sherd.await 0 ${line}`), line).toBe(first.ask(line));
  first.ask("multi");
  expect(first.ask("sherd.await 0 blpop a 0")).toMatch(/not allowed/);
});

test("the permissions of the blocking command apply, also when they are lost during the wait", () => {
  const { writer, first } = start();
  writer.ask("acl setuser u on >pw ~a +blpop");
  first.ask("auth u pw");
  expect(first.ask("sherd.await 0 brpop a 0")).toMatch(/NOPERM.*brpop/);
  expect(first.ask("sherd.await 0 resume blpop a b 0")).toMatch(/NOPERM.*key/);
  expect(first.ask("sherd.await 0 blpop a 0")).toBeUndefined();
  writer.ask("acl setuser u +get");
  expect(first.reply()).toBeUndefined();
  writer.ask("acl setuser u -blpop");
  expect(first.reply()).toMatch(/NOPERM.*blpop/);
});

test("CLIENT UNBLOCK and a read-only cluster end the wait", () => {
  const { connect, first } = start();
  const [operator, id] = [connect(1), first.ask("client id")?.replace(/\D/g, "")];
  const endedBy = (line: string): string | undefined => {
    expect(first.ask("sherd.await 0 blpop a 0")).toBeUndefined();
    expect(operator.ask("info clients")).toContain("blocked_clients:1");
    operator.ask(line);
    return first.reply(1_500);
  };
  expect(endedBy(`client unblock ${id}`)).toBe("(nil)");
  expect(endedBy(`client unblock ${id} error`)).toMatch(/UNBLOCKED/);
  expect(endedBy("config set read-only yes")).toMatch(/READONLY/);
  expect(first.ask("sherd.await 0 blpop a 0")).toMatch(/READONLY/);
});

test.each<[string, string, (first: Client, writer: Client) => unknown]>([
  ["a failed attempt", "blmove a {a}text left left 0", (first) => first.once("a", "blmove a {a}text left left 0")],
  ["a coordinated attempt", "blmove a b left left 0", (first) => first.once("a", "blmove a b left left 0")],
  ["a disconnect", "blpop a 0", (first) => first.close()],
  ["another wait", "blpop a 0", (first) => first.ask("sherd.await 0 resume blpop c 0")],
  ["an attempt on another connection", "blpop a 0", (_, writer) => writer.once("a", "blpop a 0")],
])("the next client gets its offer at once after %s", (_name, line, end) => {
  const { writer, first, second } = start();
  writer.ask("set {a}text x");
  first.ask(`sherd.await 0 ${line}`);
  second.ask("sherd.await 0 blpop a 0");
  writer.ask("rpush a x y");
  expect([first.reply(), second.reply()]).toEqual([expect.stringMatching(/^\[attempt a /), undefined]);
  end(first, writer);
  expect(second.reply()).toBe("[attempt a 0]");
});

test("XREAD gets its `$` resolved, and then every entry after that ID", () => {
  const { writer, first } = start();
  writer.ask("xadd a 5-0 f v");
  expect(first.ask("sherd.await 0 resume xread block 0 streams a $")).toBe("[command block 0 streams a 5-0]");
  expect(first.ask("sherd.await 0 resume xread block 0 streams a 5-0")).toBeUndefined();
  writer.ask("xadd a 6-0 f v");
  expect(first.reply()).toMatch(/^\[attempt block 0 .*a 5-0]$/);
});

test("CLIENT UNBLOCK with an error also ends an XREAD whose `$` is being resolved", () => {
  const { scenario, connect, first } = start();
  const [operator, id] = [connect(1), first.ask("client id")?.replace(/\D/g, "")];
  scenario.gatherLeaders();
  first.send("sherd.await 0 xread block 0 streams a $");
  operator.ask(`client unblock ${id} error`);
  expect(first.reply()).toMatch(/UNBLOCKED/);
});

test("a stream read that does not block is to be attempted at once", () => {
  const { first } = start();
  expect(first.ask("sherd.await 0 xread streams a 0")).toBe("[attempt streams a 0]");
  expect(first.ask("sherd.await 0 resume xread block 0 streams a b 0 bad")).toBe("[attempt block 0 streams a b 0 bad]");
});

test("consumers of a group share the new entries, and are woken when the group is destroyed", () => {
  const { writer, first, second } = start();
  writer.ask("xgroup create a g $ mkstream");
  for (const client of [first, second]) client.ask("sherd.await 0 resume xreadgroup group g c block 0 streams a >");
  writer.ask("xadd a 1-0 f v");
  expect([first.reply(), second.reply()]).toEqual(["[attempt group g c block 0 COUNT 1 STREAMS a >]", undefined]);
  expect(first.once("a", "xreadgroup group g c block 0 COUNT 1 STREAMS a >")).toBe("[[a [[1-0 [f v]]]]]");
  expect(second.reply()).toBeUndefined();
  writer.ask("xgroup destroy a g");
  expect(second.reply()).toMatch(/^\[attempt/);
});

test("a cluster client is redirected, and may not wait for keys of several slots", () => {
  const { scenario, connect } = start();
  const leads = scenario.cluster.hosts.map(({ node }) => node!.replicaOf(node!.shardOf(slot(textSlot("a")))!)!.leads);
  const [atFollower, atLeader] = [connect(leads.indexOf(false), true), connect(leads.indexOf(true), true)];
  expect(atFollower.ask("sherd.await 0 blpop a 0")).toMatch(/MOVED/);
  expect(atFollower.ask("sherd.await 0 xread block 0 streams a $")).toMatch(/MOVED/);
  expect(atLeader.ask("sherd.await 0 blpop a b 0")).toMatch(/CROSSSLOT/);
  expect(atLeader.ask("sherd.await 0 blpop a 0")).toBeUndefined();
  atFollower.ask("sherd.forward");
  expect(atFollower.ask("sherd.await 0 blpop a b 0")).toBeUndefined();
});
