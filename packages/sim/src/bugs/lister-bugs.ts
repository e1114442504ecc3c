import { Listers } from "sherd/core/node";
import { CLUSTER_SUMS } from "../cluster-sums.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const listerBugs: readonly Bug[] = [
  {
    name: "share-change-unnoticed",
    what: "a node answers KEYS and DBSIZE although its share of the slots has changed since another master's reply",
    make: () => patched(Listers, () => ({ mayStraddleChange: () => false })),
    profile: CLUSTER_SUMS,
    breaks: "the masters' replies add up, or one is an error",
  },
  {
    name: "old-topology-trusted",
    what: "a node answers KEYS and DBSIZE although the client's topology lacks a lister",
    make: () => patched(Listers, () => ({ mayMissLister: () => false })),
    profile: CLUSTER_SUMS,
    breaks: "the masters' replies add up, or one is an error",
  },
];
