import { expect, test } from "vitest";
import { FAILED_LOGINS_PER_EVENT, FAILED_LOGINS_PERIOD_MS } from "../../execution/acl/failed-logins.ts";
import { commandsOf } from "../../execution/acl/index.ts";
import { world } from "./testing/world.ts";

const SECRET = "hunter2";
const MIGRATE = "MIGRATE 127.0.0.1 1";

/** `PW` stands for the password, `_` for a space within an argument, and `""` for an empty argument. */
const wordsOf = (line: string): string[] =>
  line.split(" ").map((word) => word.replace("PW", SECRET).replaceAll("_", " ").replace('""', ""));

/** Sends the commands, and returns everything that the node shows afterwards. */
function shownAfter(...commands: string[][]): string {
  const { node, client, another } = world();
  const [admin, monitor] = [another(), another()];
  admin.ask("ACL", "SETUSER", "app", "on", ">right", "~*", "+@all");
  for (const name of ["execution-slower-than", "request-larger-than", "reply-larger-than"])
    expect(admin.ask("CONFIG", "SET", `commandlog-${name}`, "0")).toBe("OK");
  monitor.ask("MONITOR");
  client.pipeline(...commands);
  node.iterate();
  const replies = client.take();
  expect(replies).toHaveLength(commands.length);
  const logs = ["slow", "large-request", "large-reply"].map((type) => admin.ask("COMMANDLOG", "GET", "-1", type));
  const lists = [admin.ask("ACL", "LOG"), admin.ask("CLIENT", "LIST"), admin.ask("INFO", "everything")];
  return JSON.stringify([replies, monitor.take(), logs, lists, node.recordedEvents, node.warnings]);
}

test.each([
  "AUTH PW",
  "AUTH PW app",
  "AUTH app PW more",
  "AUHT PW",
  "AUTH_PW",
  "HELLO 2 AUTH app PW",
  "HELLO 2 AUTH PW app",
  "HELLO 2 AUTH PW",
  "HELLO 2 AUHT app PW",
  "HELLO 2 PW",
  "HELLO AUTH app PW",
  "HELLO 2 AUTH app right PW",
  "HELLO 2 SETNAME AUTH app PW",
  "ACL SETUSER bob on >PW",
  "ACL SETUSR bob on >PW",
  "ALC SETUSER bob on >PW",
  "ACL SETUSER_bob_>PW",
  "ACL SETUSER bob on PW",
  "ACL SETUSER bob #PW",
  "ACL SETUSER bob ~*_>PW",
  "ACL SETUSER bob (>PW)",
  "ACL GETUSER bob >PW",
  "ACL DELUSER bob >PW",
  "ACL WHOAMI PW",
  "ACL DRYRUN app AUTH PW",
  "ACL DRYRUN app AUHT PW",
  "ACL DRYRUN app AUTH_PW",
  "CONFIG SET requirepass PW",
  "CONFIG SET requirepas PW",
  "CONFIG SET reqirepas=PW 1",
  "CONFIG SET timeout requirepass PW 1",
  "CONFIG STE requirepass PW",
  "CONFIG GET requirepass PW",
  "SENTINEL SET mymaster auth-pass PW",
  "MODULE LOAD search.so password PW",
  `${MIGRATE} k 0 10 AUTH PW`,
  `${MIGRATE} k 0 10 AUHT PW`,
  `${MIGRATE} k 0 10 AUTH app PW`,
  `${MIGRATE} k AUTH PW`,
  `${MIGRATE} "" 0 10 KEYS k AUHT PW`,
  "MIGRATE redis://:PW@127.0.0.1 1 k 0 10",
  `COMMAND GETKEYS ${MIGRATE} k 0 10 AUTH PW`,
  "COMMAND GETKEYSANDFLAGS AUHT PW",
  "SHERD.AWAIT 0 AUTH PW",
  "EVAL redis.call('AUTH','PW') 0",
  "EVAL r=redis.call;r('auth','PW') 0",
  "EVAL redis.call([[auth]],[[PW]]) 0",
  "EVAL redis.call('AUHT',ARGV[1]) 0 PW",
  "EVAL redis.call(unpack(ARGV)) 1 k AUTH PW",
  "EVAL redis.call(unpack(ARGV)) 0 CONFIG SET requirepass PW",
])("%s shows its password nowhere, also when it is wrapped or queued", (line) => {
  const words = wordsOf(line);
  expect(shownAfter(words)).not.toContain(SECRET);
  expect(shownAfter(["SHERD.ONCE", "1", "1", "1", ...words])).not.toContain(SECRET);
  expect(shownAfter(["MULTI"], words, ["EXEC"])).not.toContain(SECRET);
});

test.each([
  ["SET k PW", "SET k PW"],
  ["HELLO 2 AUTH app right SETNAME web", "HELLO 2 AUTH (redacted) (redacted) SETNAME web"],
  ["CONFIG SET timeout 300", "CONFIG SET timeout 300"],
  ["COMMAND GETKEYS GET k", "COMMAND GETKEYS GET (redacted)"],
  ["EVAL redis.call('get',KEYS[1]) 1 auth hello world", "EVAL redis.call('get',KEYS[1]) 1 auth hello world"],
])("%s is logged as %s", (line, logged) => {
  expect(shownAfter(wordsOf(line))).toContain(JSON.stringify(wordsOf(logged)));
});

test("MONITOR shows the target and the options of a valid MIGRATE", () => {
  const line = `"MIGRATE" "127.0.0.1" "1" "k" "0" "10" "COPY" "AUTH" "(redacted)"`;
  expect(shownAfter(wordsOf(`${MIGRATE} k 0 10 COPY AUTH PW`))).toContain(JSON.stringify(line).slice(1));
});

test("every command whose syntax has a password, a token or another command hides what it does not know", () => {
  const carriers = (commandsOf("@all") ?? []).filter(({ syntax }) =>
    /password|token|\bcommand\b(?!-)|rule/.test(syntax),
  );
  expect(carriers.length).toBeGreaterThan(5);
  for (const { name } of carriers)
    expect(shownAfter([...name.split("|"), "app", "get", "1", "1", "1", SECRET]), name).not.toContain(SECRET);
});

test("many failed logins cause one event a minute, which names only users that exist", () => {
  const { node, another, after, connections } = world();
  const fail = (times: number, name: string): void => {
    for (let done = 0; done < times; done += 1) expect(another().ask("AUTH", name, SECRET)).toMatch(/^-WRONGPASS/);
  };
  const texts = (): string[] =>
    node.recordedEvents.filter(({ kind }) => kind === "login-failures").map(({ text }) => text);
  another().ask("ACL", "SETUSER", "app", "on", ">right");
  fail(FAILED_LOGINS_PER_EVENT - 1, "app");
  after(FAILED_LOGINS_PERIOD_MS);
  fail(FAILED_LOGINS_PER_EVENT - 1, "app");
  expect(texts()).toEqual([]);
  fail(3 * FAILED_LOGINS_PER_EVENT, "app");
  after(FAILED_LOGINS_PERIOD_MS);
  fail(FAILED_LOGINS_PER_EVENT, SECRET);
  expect(texts()).toEqual([
    "10 logins have failed within a minute, and 19 since the node started. The last was for app, from 127.0.0.1 (RESP)",
    expect.stringContaining("58 since the node started. The last was for (unknown user),"),
  ]);
  expect(connections.access.log.counts.auth).toBe(58);
});
