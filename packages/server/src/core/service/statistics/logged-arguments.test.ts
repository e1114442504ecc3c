import { expect, test } from "vitest";
import type { FakeClient, Shown } from "../connection/testing/fake-client.ts";
import { world } from "../connection/testing/world.ts";
import { SLOWLOG_ARGS_MAX } from "./command-log.ts";

/** Sends the commands, and returns the arguments of the newest entry in the slow log. */
function logged(commands: readonly string[][], prepare?: (client: FakeClient) => void): Shown[] {
  const { node, client, another } = world();
  // The fake node has no sessions.
  node.reply = ({ spec }) => (spec.name.startsWith("client-session.") ? { type: "integer", value: 1 } : undefined);
  client.ask("CONFIG", "SET", "slowlog-log-slower-than", "0");
  prepare?.(client);
  client.pipeline(...commands);
  node.iterate();
  return (another().ask("SLOWLOG", "GET", "1") as Shown[][])[0]?.[3] as Shown[];
}

const transaction = (...commands: string[][]): string[][] => [["MULTI"], ...commands, ["EXEC"]];

test("a transaction is logged with one argument for each command that runs on a shard", () => {
  const commands = ["SET k v", "PING", "LRANGE jobs 0 -1", "OBJECT ENCODING k", "KEYS *", "SCRIPT EXISTS abc"];
  expect(logged(transaction(...commands.map((line) => line.split(" "))))).toEqual([
    "EXEC",
    "set k v",
    "lrange jobs 0 -1",
    "object ENCODING k",
    "keys *",
    "script exists",
  ]);
});

test("the entry of a transaction says how many commands and bytes it omits", () => {
  const entry = logged(transaction(...Array.from({ length: 50 }, () => ["SET", "k", "x".repeat(1_000), "GET"])));
  expect(entry).toHaveLength(SLOWLOG_ARGS_MAX);
  expect(entry[1]).toBe(`set k ${"x".repeat(94)}... (910 more bytes)`);
  expect(entry.at(-1)).toBe("... (20 more commands)");
});

test("the script of a restricted user is logged as it was sent, without the user's ACL rules", () => {
  const logIn = (client: FakeClient): void => {
    expect(client.ask("ACL", "SETUSER", "app", "on", ">secret", "~k*", "+@all")).toBe("OK");
    expect(client.ask("AUTH", "app", "secret")).toBe("OK");
  };
  const script = ["EVAL_RO", "return 1", "1", "k"];
  expect(logged([script], logIn)).toEqual(["EVAL_RO", "return 1", "1", "k"]);
  expect(logged(transaction(script), logIn)).toEqual(["EXEC", "eval_ro return 1 1 k"]);
});

test("SHERD.OPEN and SHERD.CLOSE are logged as they were sent", () => {
  expect(logged([["SHERD.OPEN", "k", "5"]])).toEqual(["SHERD.OPEN", "k", "5"]);
  expect(logged([["SHERD.CLOSE", "k", "1", "5"]])).toEqual(["SHERD.CLOSE", "k", "1", "5"]);
});
