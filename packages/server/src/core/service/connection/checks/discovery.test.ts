import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { LEADER_WAIT_MS, utf8Bytes } from "../../../base/index.ts";
import { OPEN_SENTINEL_ARGS_MAX } from "../../../execution/resp/index.ts";
import type { Shown } from "../testing/fake-client.ts";
import { world } from "../testing/world.ts";
import { DISCOVERY_RULES } from "./discovery.ts";

const NOT_IN = "-NOAUTH Authentication required.";
const ASK = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"] as const;
const ADDRESS = [expect.any(String), "6379"];

function withPassword(openSentinel: boolean) {
  const made = world({}, { openSentinel });
  expect(made.client.ask("ACL", "SETUSER", "default", "resetpass", ">secret")).toBe("OK");
  return { ...made, stranger: made.another() };
}

test("by default, a sentinel needs the password", () => {
  const { stranger } = withPassword(false);
  for (const command of [ASK, ["PING"], ["SUBSCRIBE", "+switch-master"], ["HELLO", "3"]])
    expect(stranger.ask(...command)).toMatch(/^-NOAUTH/);
});

test("an open sentinel answers lookups and announces a new master, also in RESP3", () => {
  const { stranger, connections, node } = withPassword(true);
  expect(stranger.ask(...ASK)).toEqual(ADDRESS);
  expect(stranger.ask("PING")).toBe("PONG");
  expect(stranger.ask("CLIENT", "SETINFO", "LIB-NAME", "library")).toBe("OK");
  expect(stranger.ask("CLIENT", "MAINT_NOTIFICATIONS", "ON")).toMatch(/^-ERR unknown subcommand/);
  stranger.ask("HELLO", "3");
  expect([...connections.all].at(-1)?.resp).toBe(3);
  stranger.ask("SUBSCRIBE", "+switch-master");
  connections.pubsub.announce(utf8Bytes("+switch-master"), utf8Bytes("moved"));
  node.iterate();
  expect(JSON.stringify(stranger.take())).toContain("moved");
});

test.each([
  "GET key",
  "SET key value",
  "INFO",
  "ROLE",
  "MULTI",
  "CLIENT LIST",
  "CLUSTER NODES",
  "PUBLISH +switch-master text",
  "PUBSUB CHANNELS",
  "SUBSCRIBE +switch-master news",
  "SUBSCRIBE +4912345",
  "SSUBSCRIBE +switch-master",
  "PSUBSCRIBE *",
  "PSUBSCRIBE +*",
  "HELLO 3 WITHPORTS",
  "SHERD.ONCE 1 1 1 SET key value",
])("an open sentinel refuses %s", (line) => {
  const { stranger } = withPassword(true);
  stranger.ask("HELLO", "2");
  expect(stranger.ask(...line.split(" "))).toMatch(/^-NOAUTH/);
});

test("an open sentinel accepts longer subscriptions than Redis does before a login, up to a limit", () => {
  const subscribe = (count: number): Shown[] => {
    const { stranger } = withPassword(true);
    stranger.send("SUBSCRIBE", ...Array.from({ length: count }, () => "+sdown"));
    return stranger.take();
  };
  expect(subscribe(13)).toHaveLength(13);
  expect(subscribe(OPEN_SENTINEL_ARGS_MAX)).toEqual([expect.stringContaining("unauthenticated multibulk length")]);
});

test("a node that cannot load the users answers lookups if its last known default user may send them", () => {
  const ask = (rules: string, ...command: string[]): Shown => {
    const { client, after } = world({ mapIsCurrent: false, users: { version: 5, list: [{ name: "default", rules }] } });
    after(LEADER_WAIT_MS);
    return client.ask(...command);
  };
  expect(ask("on nopass +@all", ...ASK)).toEqual(ADDRESS);
  expect(ask("on nopass +@all", "PING")).toMatch(/^-LOADING/);
  expect(ask("on nopass +@all -sentinel", ...ASK)).toMatch(/^-LOADING/);
  expect(ask(`on #${"0".repeat(64)} +@all`, ...ASK)).toBe(NOT_IN);
});

test("the guide gives a sentinel's user the same rules", () => {
  const guide = readFileSync(new URL("../../../../../../../docs/guide/connecting.md", import.meta.url), "utf8");
  expect(/^user sentinel on >\S+ (.*)$/m.exec(guide)?.[1]).toBe(DISCOVERY_RULES);
});
