import { CrossShardBatch, RemoteRowCache } from "sherd/core/execution/cross-shard";
import { THROWING_REQUESTS } from "../throwing-requests.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

/** Bugs in the handling of a request that throws on the coordinator. */
export const throwingRequestBugs: readonly Bug[] = [
  {
    name: "cache-kept-after-exception",
    what: "the coordinator keeps its cached rows after a request has thrown",
    make: () => patched(RemoteRowCache, () => ({ shrink: () => {} })),
    profile: THROWING_REQUESTS,
    breaks: "a request that throws has no effect",
  },
  {
    name: "exception-fails-first-request",
    what: "the first request of a cross-shard batch gets the error of a later one",
    make: () =>
      patched(CrossShardBatch, ({ runPass }) => ({
        *runPass(passMs) {
          yield* runPass.call(this, passMs);
          if (this.requests[0]?.fixedReply === undefined) this.thrown &&= { ...this.thrown, index: 0 };
        },
      })),
    profile: THROWING_REQUESTS,
    breaks: "an exception fails no other request",
  },
];
