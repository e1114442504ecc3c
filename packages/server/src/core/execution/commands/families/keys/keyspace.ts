import { defineCommands } from "../../machinery/spec/define.ts";
import {
  ALL_SHARDS,
  ALL_SUCCEEDED,
  NONDETERMINISTIC_OUTPUT,
  SPECIAL_REPLY,
  SPECIAL_REQUEST,
  SUM,
  UNORDERED,
} from "../../machinery/spec/tips.ts";
import type { CommandSpec } from "../../types.ts";

/**
 * Commands on the whole keyspace. On the cluster port they cover a part of the shards (see `service/keyspace`), because
 * cluster clients send them to every node. On the RESP port they cover the whole cluster.
 */
export const keyspaceCommands: readonly CommandSpec[] = [
  ...defineCommands("generic", [
    {
      name: "scan",
      syntax: "SCAN cursor [MATCH pattern] [COUNT count] [TYPE type] [SHARDS ALL]",
      summary:
        "Returns some keys, and the cursor for the next call. With SHARDS ALL, it scans the whole cluster even on the cluster port.",
      since: "2.8.0",
      arity: -2,
      flags: ["readonly"],
      tips: [NONDETERMINISTIC_OUTPUT, SPECIAL_REQUEST],
      repliesAsync: true,
    },
    {
      name: "clusterscan",
      syntax: "CLUSTERSCAN cursor [MATCH pattern] [COUNT count] [TYPE type] [SLOT slot]",
      summary:
        "Works like SCAN, but covers the whole cluster even on the cluster port. SLOT restricts it to one hash " +
        "slot. Its cursors are not numbers.",
      since: "9.1.0",
      arity: -2,
      flags: ["readonly"],
      tips: [NONDETERMINISTIC_OUTPUT, SPECIAL_REQUEST, SPECIAL_REPLY],
      repliesAsync: true,
    },
    {
      name: "keys",
      syntax: "KEYS pattern",
      summary: "Returns all keys that match a pattern. The reply is limited to 512 MiB; use SCAN for more keys.",
      since: "1.0.0",
      arity: 2,
      flags: ["readonly"],
      aclCategories: ["@dangerous"],
      tips: [ALL_SHARDS, UNORDERED],
      repliesAsync: true,
    },
    {
      name: "randomkey",
      syntax: "RANDOMKEY",
      summary: "Returns a random key.",
      since: "1.0.0",
      arity: 1,
      flags: ["readonly"],
      tips: [ALL_SHARDS, NONDETERMINISTIC_OUTPUT],
      repliesAsync: true,
    },
  ]),
  ...defineCommands("server", [
    {
      name: "dbsize",
      syntax: "DBSIZE",
      summary: "Returns the number of keys in the selected database.",
      since: "1.0.0",
      arity: 1,
      flags: ["readonly", "fast"],
      aclCategories: ["@keyspace"],
      tips: [ALL_SHARDS, SUM],
      repliesAsync: true,
    },
    {
      name: "flushall",
      syntax: "FLUSHALL [ASYNC | SYNC]",
      summary: "Deletes all keys in all databases.",
      since: "1.0.0",
      arity: -1,
      flags: ["write"],
      aclCategories: ["@keyspace", "@dangerous"],
      tips: [ALL_SHARDS, ALL_SUCCEEDED],
      repliesAsync: true,
    },
    {
      name: "flushdb",
      syntax: "FLUSHDB [ASYNC | SYNC]",
      summary: "Deletes all keys in the selected database.",
      since: "1.0.0",
      arity: -1,
      flags: ["write"],
      aclCategories: ["@keyspace", "@dangerous"],
      tips: [ALL_SHARDS, ALL_SUCCEEDED],
      repliesAsync: true,
    },
    {
      name: "swapdb",
      syntax: "SWAPDB database1 database2",
      summary: "Swaps the keys of two databases.",
      since: "4.0.0",
      arity: 3,
      flags: ["write", "fast"],
      aclCategories: ["@keyspace", "@dangerous"],
      repliesAsync: true,
    },
    {
      name: "time",
      syntax: "TIME",
      summary: "Returns the cluster's Unix time as seconds and microseconds.",
      since: "2.6.0",
      arity: 1,
      flags: ["loading", "stale", "fast"],
      tips: [NONDETERMINISTIC_OUTPUT],
    },
  ]),
];
