import { KeyNotifier, NO_WRITER } from "sherd/core/execution/state-machine";
import { ChangeReceiver } from "sherd/core/node";
import { BackgroundRounds } from "sherd/core/replication/replica";
import { Tracker, Tracking } from "sherd/core/service/tracking";
import { replaceMethods } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";
import { pubsubBugs } from "./pubsub-bugs.ts";

const CACHES = { workloads: ["caches"], commandNames: ["set"], startsNew: true } as const;

/** Bugs in pub/sub, keyspace notifications and client-side caching. */
export const notificationBugs: readonly Bug[] = [
  ...pubsubBugs,
  {
    name: "invalidation-overtakes-reply",
    what: "an invalidation that comes before the reply with the old value is not repeated after it",
    make: () => patched(Tracking, () => ({ mayBeOutdated: () => false })),
    ...CACHES,
    profile: "fault-free",
    breaks: "no client keeps a stale value unnoticed",
  },
  {
    name: "invalidation-overtakes-write",
    what: "with NOLOOP, an invalidation that comes before the reply to a write is not repeated after it",
    make: () =>
      patched(Tracking, ({ mayBeOutdated }) => ({
        mayBeOutdated(bytes, key, since, author) {
          return author === undefined && mayBeOutdated.call(this, bytes, key, since);
        },
      })),
    ...CACHES,
    profile: "fault-free",
    breaks: "no client keeps a stale value unnoticed",
  },
  {
    name: "noloop-ignores-others",
    what: "with NOLOOP, a client mistakes the writes of other such clients for its own",
    make: () =>
      patched(Tracker, () => ({
        ignores(writer) {
          return this.writer !== undefined && writer !== NO_WRITER;
        },
      })),
    ...CACHES,
    profile: "fault-free",
    breaks: "no client keeps a stale value unnoticed",
  },
  {
    name: "batch-not-invalidated",
    what: "keys that the coordinator changes are not invalidated",
    make: () => patched(KeyNotifier, () => ({ prepared() {} })),
    ...CACHES,
    profile: "fault-free",
    breaks: "no client keeps a stale value unnoticed",
  },
  {
    name: "lost-changes-unnoticed",
    what: "a node does not tell its tracking clients when it may have missed changes",
    make: () =>
      patched(ChangeReceiver, ({ listen }) => ({
        listen(listener) {
          listen.call(this, replaceMethods(listener, { lost() {} }));
        },
      })),
    ...CACHES,
    profile: "network",
    breaks: "no client keeps a stale value unnoticed",
  },
  {
    name: "deposed-leader-vouches",
    what: "a leader vouches for cached keys without waiting for its ReadIndex round",
    make: () =>
      patched(BackgroundRounds, () => ({
        advance(nowMs) {
          this.currentAsOfMs = nowMs;
        },
      })),
    profile: "cut-off",
    breaks: "no client keeps a stale value unnoticed",
  },
  {
    name: "every-replica-notifies",
    what: "every replica sends the keyspace events of a write, without their position",
    make: () =>
      patched(KeyNotifier, () => ({
        send(context) {
          this.endRead(context);
        },
      })),
    ...CACHES,
    profile: "fault-free",
    breaks: "a notification reports a write",
  },
  {
    name: "batch-not-notified",
    what: "keys that the coordinator changes get no keyspace events",
    make: () => patched(KeyNotifier, () => ({ committed() {} })),
    ...CACHES,
    profile: "fault-free",
    breaks: "without faults, every write is notified",
  },
];
