import { expect, test, vi } from "vitest";
import { requestLimitsAt } from "../../base/index.ts";
import { world } from "../connection/testing/world.ts";
import { SLOWLOG_LENGTH_MAX } from "../statistics/command-log.ts";
import { CONNECTIONS_MAX } from "./settings/settings.ts";

const failed = (name: string, why: string): string =>
  `-ERR CONFIG SET failed (possibly related to argument '${name}') - ${why}`;

test("CONFIG GET takes several patterns, ignores case, and returns the real values", () => {
  const { client } = world();
  expect(client.ask("CONFIG", "GET", "save")).toEqual(["save", ""]);
  expect(client.ask("CONFIG", "GET", "append[fo]*", "APPENDFSYNC")).toEqual([
    "appendfsync",
    "always",
    "appendonly",
    "yes",
  ]);
  expect(client.ask("CONFIG", "GET", "timeou?", "port", "dir")).toEqual([
    "dir",
    "/data/node-1",
    "timeout",
    "0",
    "port",
    "6379",
  ]);
  expect(client.ask("CONFIG", "GET", "maxclients")).toEqual(["maxclients", String(CONNECTIONS_MAX)]);
  expect(client.ask("CONFIG", "GET", "nosuch")).toEqual([]);
  // A pattern that a backtracking matcher would never finish.
  expect(client.ask("CONFIG", "GET", `${"*a".repeat(60)}!`)).toEqual([]);
});

test("CONFIG SET applies all values or none", () => {
  const { client, connections } = world();
  expect(client.ask("CONFIG", "SET", "timeout", "100", "slowlog-max-len", "5")).toBe("OK");
  expect(client.ask("CONFIG", "GET", "timeout", "slowlog-max-len")).toEqual(["slowlog-max-len", "5", "timeout", "100"]);
  expect(client.ask("CONFIG", "SET", "timeout", "7", "maxclients", "x")).toBe(
    failed("maxclients", "argument couldn't be parsed into an integer"),
  );
  expect(connections.settings.timeoutSeconds).toBe(100);
  expect(client.ask("CONFIG", "SET", "timeout", "1", "TIMEOUT", "2")).toBe(failed("timeout", "duplicate parameter"));
  expect(client.ask("CONFIG", "SET", "timeout", "1", "maxclients")).toBe("-ERR syntax error");
  expect(client.ask("CONFIG", "SET", "timeout")).toBe("-ERR wrong number of arguments for 'config|set' command");
  expect(client.ask("CONFIG", "SET", "nosuch", "1")).toBe(
    "-ERR Unknown option or number of arguments for CONFIG SET - 'nosuch'",
  );
});

test("values are checked as Redis checks them", () => {
  const { client } = world();
  const rows: [string, string, string][] = [
    ["timeout", "-1", "argument must be between 0 and 2147483647 inclusive"],
    ["maxclients", "10001", "argument must be between 1 and 10000 inclusive"],
    ["slowlog-max-len", "10001", `argument must be between 0 and ${SLOWLOG_LENGTH_MAX} inclusive`],
    ["activedefrag", "maybe", "argument must be 'yes' or 'no'"],
    ["hz", "x", "argument couldn't be parsed into an integer"],
    ["hll-sparse-max-bytes", "x", "argument must be a memory value"],
    [
      "max-data-size",
      "1tb",
      "argument must be a memory value: an integer, optionally with the unit k, kb, m, mb, g or gb",
    ],
    ["save", "900 1 x", "Invalid save parameters"],
    ["notify-keyspace-events", "foo", "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."],
  ];
  for (const [name, value, why] of rows) {
    expect(client.ask("CONFIG", "SET", name, value), name).toBe(failed(name, why));
  }
});

test("a fixed setting accepts its own value, and rejects others with a reason", () => {
  const { client } = world();
  expect(client.ask("CONFIG", "SET", "appendonly", "YES", "maxmemory", "0")).toBe("OK");
  expect(client.ask("CONFIG", "SET", "appendonly", "no")).toBe(
    failed(
      "appendonly",
      "can't be set to 'no': every write is synced to disk on a majority of replicas before it is acknowledged",
    ),
  );
  expect(client.ask("CONFIG", "SET", "maxmemory", "100mb")).toMatch(/keys are on disk and never evicted/);
  expect(client.ask("CONFIG", "SET", "databases", "32")).toMatch(/number of databases is fixed/);
});

test("settings without an effect are stored, because frameworks set them at start-up", () => {
  const { client } = world();
  // Spring Session reads it, adds what is missing, and does not start when it cannot be set.
  expect(client.ask("CONFIG", "GET", "notify-keyspace-events")).toEqual(["notify-keyspace-events", ""]);
  expect(client.ask("CONFIG", "SET", "notify-keyspace-events", "Egx")).toBe("OK");
  expect(client.ask("CONFIG", "GET", "notify-keyspace-events")).toEqual(["notify-keyspace-events", "gxE"]);
  client.ask("CONFIG", "SET", "notify-keyspace-events", "KEA");
  expect(client.ask("CONFIG", "GET", "notify-keyspace-events")).toEqual(["notify-keyspace-events", "AKE"]);
  expect(client.ask("CONFIG", "SET", "save", "900 1 300 10", "hz", "100")).toBe("OK");
  expect(client.ask("CONFIG", "GET", "save", "hz")).toEqual(["hz", "100", "save", "900 1 300 10"]);
  expect(client.ask("CONFIG", "SET", "set-max-listpack-entries", "64")).toBe("OK");
  expect(client.ask("CONFIG", "GET", "set-max-listpack-*")).toEqual([
    "set-max-listpack-entries",
    "64",
    "set-max-listpack-value",
    "64",
  ]);
});

test("passwords, addresses and files are hidden and cannot be set", () => {
  const { client } = world();
  expect(client.ask("CONFIG", "SET", "requirepass", "secret")).toBe(
    failed(
      "requirepass",
      "can't be set by CONFIG: users are stored in the cluster; use ACL SETUSER, for example ACL SETUSER default >password",
    ),
  );
  expect(client.ask("CONFIG", "SET", "bind", "0.0.0.0")).toMatch(/when the node starts; see `sherd config`/);
  expect(client.ask("CONFIG", "GET", "requirepass", "bind", "tls-*")).toEqual([]);
});

test("maxclients takes effect immediately", () => {
  const { client, another, connections } = world();
  expect(client.ask("CONFIG", "SET", "maxclients", "2")).toBe("OK");
  another();
  expect(() => another()).toThrow("refused");
  expect(connections.rejected).toBe(1);
});

test("CONFIG REWRITE and HELP", () => {
  const { client } = world();
  expect(client.ask("CONFIG", "REWRITE")).toMatch(/^-ERR The server is running without a config file/);
  client.ask("CONFIG", "SET", "tcp-keepalive", "17");
  expect(client.ask("CONFIG", "REWRITE")).toMatch(/into its configuration file: .*tcpKeepalive: 17/);
  expect(client.ask("CONFIG", "HELP")).toContain("RESETSTAT");
  expect(client.ask("CONFIG", "foo")).toBe("-ERR unknown subcommand 'foo'. Try CONFIG HELP.");
});

const SINGLE = { respPortMode: "single" } as const;

test("a single server stores each parameter under one name, in its normal form", () => {
  const { client, node } = world({}, SINGLE);
  const given = ["commandlog-slow-execution-max-len", "5", "HASH-MAX-ZIPLIST-VALUE", "1kb", "appendonly", "yes"];
  expect(client.ask("CONFIG", "SET", ...given, "read-leases", "yes")).toBe("OK");
  const { version, parameters, settings } = node.map;
  expect(settings?.readLeases).toBe(true);
  expect(parameters).toEqual({
    "slowlog-max-len": { value: "5", version },
    "hash-max-listpack-value": { value: "1024", version },
  });
});

test.each([
  { startedAt: 0, timeout: "600", warning: "replaces this node's startup setting of 300" },
  { startedAt: 6, timeout: "600", warning: "replaces this node's startup setting of 300" },
  { startedAt: 7, timeout: "300", warning: "startup setting of 300 is newer" },
])(
  "a startup setting from map $startedAt and a CONFIG SET in map 7 give $timeout",
  ({ startedAt, timeout, warning }) => {
    const startup = { parameters: [["timeout", "300"]] as const, parameterVersions: new Map([["timeout", startedAt]]) };
    const { client, node } = world({}, { ...SINGLE, ...startup });
    const warn = vi.spyOn(node, "warnRateLimited");
    node.map = { ...node.map, version: 7, parameters: { timeout: { value: "600", version: 7 } } };
    node.hearOfMap();
    expect(client.ask("CONFIG", "GET", "timeout")).toEqual(["timeout", timeout]);
    expect(warn.mock.calls.map(([, text]) => text)).toEqual([expect.stringContaining(warning)]);
    client.ask("CONFIG", "SET", "timeout", "600");
    expect(client.ask("CONFIG", "GET", "timeout")).toEqual(["timeout", "600"]);
  },
);

test("a node caps a stored maxclients, and skips a parameter of a later release", () => {
  const { client, node } = world({}, { ...SINGLE, clientsMax: 100 });
  const warn = vi.spyOn(node, "warnRateLimited");
  const parameters = { maxclients: { value: "5000", version: 7 }, later: { value: "1", version: 7 } };
  node.map = { ...node.map, parameters };
  node.hearOfMap();
  expect(client.ask("CONFIG", "GET", "maxclients", "later")).toEqual(["maxclients", "100"]);
  expect(warn).toHaveBeenCalledTimes(2);
});

test("below format level 10, a single server sets one node and warns", () => {
  const { client, node } = world({}, SINGLE);
  const warn = vi.spyOn(node, "warnRateLimited");
  node.requestLimits = requestLimitsAt(9);
  expect(client.ask("CONFIG", "SET", "timeout", "600")).toBe("OK");
  expect([client.ask("CONFIG", "GET", "timeout"), node.map.parameters]).toEqual([["timeout", "600"], undefined]);
  expect(warn.mock.calls[0]?.[1]).toContain("only this node");
  expect(client.ask("CONFIG", "REWRITE")).toContain("timeout: 600");
});
