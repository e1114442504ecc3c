import { EvictionFeature } from "sherd/core/execution/state-machine";
import type { Bug } from "./bug.ts";
import { ceilingBugs } from "./ceiling-bugs.ts";
import { patched } from "./cross-shard-bugs.ts";

export const evictionBugs: readonly Bug[] = [
  {
    name: "eviction-ignores-version",
    what: "a key is evicted although it was written after the leader had chosen it",
    make: () =>
      patched(EvictionFeature, ({ meets }) => ({
        meets: (row, condition) => meets(row, { ...condition, version: row.version }),
      })),
    profile: "eviction",
    breaks: "a key that was written since its choice stays",
  },
  {
    name: "eviction-ignores-ttl",
    what: "a volatile policy evicts a key without a TTL if the leader asks for that",
    make: () => patched(EvictionFeature, () => ({ meets: (row, { version }) => row.version === version })),
    profile: "eviction",
    breaks: "a volatile policy keeps keys without a TTL",
  },
  {
    name: "eviction-takes-placeholder-for-ttl",
    what: "a volatile policy takes the placeholder expiry of a value with pages for a TTL",
    make: () =>
      patched(EvictionFeature, () => ({
        meets: (row, { version, needsTtl }) => row.version === version && (!needsTtl || row.expiresAtMs !== 0),
      })),
    profile: "eviction",
    breaks: "a volatile policy keeps keys without a TTL",
  },
  {
    name: "eviction-ignores-ownership",
    what: "a shard evicts a key of a slot that it does not own",
    make: () => patched(EvictionFeature, () => ({ owns: () => true })),
    profile: "eviction",
    breaks: "exactly one shard serves each slot",
  },
  {
    name: "eviction-ignores-locks",
    what: "a shard evicts a key that a cross-shard batch or a handover has locked",
    make: () => patched(EvictionFeature, () => ({ isLocked: () => false })),
    profile: "eviction",
    breaks: "a locked key is not evicted",
  },
  {
    name: "eviction-trusts-stale-map",
    what: "a leader evicts by its own copy of the settings, which the operator has changed",
    make: () => ({
      node(node) {
        node.components.mapChanges.confirmMap = (done) => done(true);
        return node;
      },
    }),
    profile: "eviction",
    breaks: "nothing is evicted unless the settings ask for it",
  },
  ...ceilingBugs,
];
