import { isClientCommand, LogTimeFeature, LogTimeRepair } from "sherd/core/execution/state-machine";
import { TimeGuard } from "sherd/core/replication/routing";
import type { Sabotage } from "../node/index.ts";
import { WRONG_CLOCKS } from "../wrong-clocks/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const ownClockTrusted: Sabotage = {
  node(node) {
    node.components.clock.timeMs = () => Math.floor(node.env.wallMs());
    return node;
  },
};

/** Lets the commands of clients through that would get an error with these words. */
const withoutError = (words: string): Sabotage =>
  patched(TimeGuard, ({ errorFor }) => ({
    errorFor(shard, request, args) {
      const error = errorFor.call(this, shard, request, args);
      return isClientCommand(request.spec.opcode) && error?.text.includes(words) === true ? undefined : error;
    },
  }));

export const clockBugs: readonly Bug[] = withProfile(WRONG_CLOCKS, [
  {
    name: "own-clock-trusted",
    what: "a node follows a jump of its own wall clock",
    make: () => ownClockTrusted,
    breaks: "no key expires early",
  },
  {
    name: "ttl-from-old-log-time",
    what: "a leader that does not know the time counts a TTL from the log time before its start",
    make: () => withoutError("clocks agrees"),
    breaks: "no key expires early",
  },
  {
    name: "ttl-from-future-log-time",
    what: "a leader accepts TTLs while log time is ahead of the corrected clocks",
    make: () => withoutError("set back"),
    breaks: "no key expires early",
  },
  {
    name: "log-time-stays-ahead",
    what: "log time is never lowered",
    make: () => patched(LogTimeFeature, () => ({ endEntry() {} })),
    breaks: "log time comes back",
  },
  {
    name: "lowering-misses-unflushed",
    what: "log time is lowered while expired keys are only in the memtable, so they come back",
    make: () => patched(LogTimeRepair, () => ({ completeIndexes: (done) => done() })),
    breaks: "log time comes back",
  },
  {
    name: "late-prepare-raises-time",
    what: "a delayed prepare raises log time again after it has been lowered",
    make: () => patched(TimeGuard, () => ({ isBatchAhead: () => false })),
    breaks: "no key expires early",
  },
]);
