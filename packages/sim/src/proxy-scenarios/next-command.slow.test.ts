/** Some commands set a state for the next one. The proxy must not change which command that is. */
import { allCommands } from "sherd/core/execution/commands";
import type { CommandKind } from "sherd/core/proxy/wire";
import { describe, expect, test } from "vitest";
import { LaneScenario, sharedSite } from "../testing/lane-scenario.ts";
import type { Line, ProxiedSite, TestClient } from "../testing/proxy-scenario.ts";

const siteOf = sharedSite(1);
const read = (name: string, key: string): Line => [name, "return redis.call('get', KEYS[1])", "1", key];

/** The commands that set such a state, each after the commands that make it matter. */
const STATES: Readonly<Record<string, readonly (readonly Line[])[]>> = {
  asking: [["CLIENT TRACKING ON OPTIN", "ASKING"]],
  "client|caching": [
    ["CLIENT TRACKING ON OPTIN", "CLIENT CACHING YES"],
    ["CLIENT TRACKING ON OPTOUT", "CLIENT CACHING NO"],
  ],
  "client|reply": [["CLIENT REPLY SKIP"]],
};

/** The next commands, for each kind of job. A kind without any closes the connection or takes it over. */
const JOBS: Readonly<Record<CommandKind, readonly (readonly Line[])[]>> = {
  read: [
    ["OBJECT ENCODING a"],
    ["CLIENT GETNAME", read("EVAL", "a")],
    ["CLIENT GETNAME x", read("EVAL", "a")],
    ["GET"],
  ],
  lookup: [["GET a"]],
  boundedRead: [["XRANGE x - +"]],
  echo: [["PING"]],
  wait: [["WAIT 0 0"]],
  publish: [["PUBLISH c m"]],
  write: [["INCR n"]],
  script: [[read("EVAL", "a")], [read("EVAL_RO", "a")]],
  longWrite: [["LREM l 0 x"]],
  allShards: [["SCRIPT FLUSH"]],
  createIndex: [["FT.CREATE i SCHEMA"]],
  unrepeatable: [["CONFIG RESETSTAT"], ["NOSUCH"]],
  blocking: [["XREAD BLOCK 0 STREAMS x $"], ["BLPOP l 0.01"]],
  setting: [["SELECT 0"], ["CLIENT SETNAME n", read("EVAL", "a")]],
  subscription: [["SUBSCRIBE other"]],
  multi: [["MULTI", "GET a", "INCR n", "EXEC"]],
  last: [],
  sync: [],
};
const AFTER = [read("EVAL", "b"), read("EVAL_RO", "c"), "ECHO end"];

test("every command that speaks of the next one has a case", () => {
  const specs = allCommands.flatMap((spec) => spec.subcommands ?? spec).filter(({ family }) => family !== "proxy");
  const names = specs.filter(({ summary }) => /next (command|reply)/.test(summary)).map(({ name }) => name);
  expect(names).toContain("client|caching");
  expect(Object.keys(STATES)).toEqual(expect.arrayContaining(names));
});

/** Returns the replies, and the keys that the client would have kept in its cache although they have changed. */
function outcomeOf(
  site: ProxiedSite,
  client: TestClient,
  state: readonly Line[],
  job: readonly Line[],
  isPipelined: boolean,
) {
  const writer = site.direct();
  writer.ask("FLUSHALL", "MSET a 1 b 1 c 1", "XADD x 1-1 f v");
  client.ask("HELLO 3", ...state.slice(0, -1));
  site.scenario.runFor(50);
  client.replies.length = 0;
  if (!isPipelined) client.send(...state.slice(-1));
  site.scenario.runFor(5);
  client.send(...(isPipelined ? state.slice(-1) : []), ...job, ...AFTER);
  site.scenario.runFor(50);
  if (job[0]?.includes("BLOCK") === true) writer.ask("XADD x 2-1 f v");
  site.waitUntil("the end", () => client.replies.includes("end"));
  writer.ask("MSET a 2 b 2 c 2", "XADD x 3-1 f v");
  site.scenario.runFor(50);
  for (const each of [client, writer]) each.events?.onClose();
  const isInvalidation = (reply: string): boolean => reply.startsWith(">[invalidate");
  const invalidated = client.replies.filter(isInvalidation).flatMap((reply) => reply.match(/\w+/g)?.slice(1) ?? []);
  return { replies: client.replies.filter((reply) => !isInvalidation(reply)), invalidated: new Set(invalidated) };
}

describe.each(
  Object.values(STATES)
    .flat()
    .map((state) => [state.at(-1), state] as const),
)("%s", (_name, state) => {
  test.each(
    Object.values(JOBS)
      .flat()
      .map((job) => [job] as const),
  )("applies to %j and to nothing else", (job) => {
    const site = siteOf();
    const run = new LaneScenario(site);
    const expected = outcomeOf(site, site.direct(run.node), state, job, true);
    for (const isPipelined of [true, false])
      expect(outcomeOf(site, run.connect(), state, job, isPipelined)).toEqual(expected);
  });
});

test("the keys of a script stay cached until they change, unless its reply is a stored one", () => {
  const site = siteOf();
  const client = new LaneScenario(site).connect();
  const writer = site.direct();
  writer.ask("SET a 1");
  client.ask("HELLO 3", "CLIENT TRACKING ON OPTIN");
  site.scenario.runFor(200);
  client.replies.length = 0;
  client.send("CLIENT CACHING YES", read("EVAL", "a"));
  site.scenario.runFor(200);
  expect(client.replies.splice(0)).toEqual(["OK", "1"]);
  writer.ask("SET a 2");
  expect(client.take(1)).toEqual([">[invalidate [a]]"]);

  const direct = site.direct();
  const [session] = direct.ask(`SHERD.OPEN a ${2 ** 32}`) as [string];
  const once = ["SHERD.ONCE", session, `${2 ** 32 + 1}`, `${2 ** 32 + 1}`, ...(read("EVAL", "a") as string[])];
  writer.ask(once, "SET a 3");
  direct.ask("HELLO 3", "CLIENT TRACKING ON");
  site.scenario.runFor(200);
  direct.replies.length = 0;
  direct.send(once);
  expect(direct.take(2)).toEqual(["2", expect.stringMatching(/^>\[invalidate /)]);
  for (const each of [client, writer, direct]) each.events?.onClose();
});

test("a client that caches its own writes does not keep a key whose write is answered from the session", () => {
  const site = siteOf();
  const [writer, direct] = [site.direct(), site.direct()];
  const [session] = direct.ask(`SHERD.OPEN a ${2 ** 33}`) as [string];
  const once = `SHERD.ONCE ${session} ${2 ** 33 + 1} ${2 ** 33 + 1} SET a old`;
  writer.ask(once, "SET a new");
  direct.ask("HELLO 3", "CLIENT TRACKING ON NOLOOP");
  site.scenario.runFor(200);
  direct.replies.length = 0;
  direct.send(once);
  site.scenario.runFor(200);
  expect(direct.replies).toEqual(["OK", ">[invalidate [a]]"]);
  for (const each of [writer, direct]) each.events?.onClose();
});
