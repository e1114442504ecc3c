import { MessageReceiver, Publisher, ShardSender } from "sherd/core/node";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const MISSES_NOTHING = "a connected subscriber misses no acknowledged message";

export const pubsubBugs: readonly Bug[] = withProfile("pubsub", [
  {
    name: "subscribers-stay-open",
    what: "a node that gives up a message does not close its subscribers",
    make: () => patched(MessageReceiver, () => ({ closeSubscribers() {} })),
    breaks: MISSES_NOTHING,
  },
  {
    name: "publish-not-recorded",
    what: "a PUBLISH that a node has not confirmed is acknowledged without a publish record",
    make: () => patched(Publisher, () => ({ record: (_, done) => done(true) })),
    breaks: MISSES_NOTHING,
  },
  {
    name: "gap-not-resent",
    what: "a node continues with the next message of a shard that arrives, instead of asking for the missing ones",
    make: () =>
      patched(MessageReceiver, () => ({
        onGap(_from, _group, source, number) {
          source.delivered = number;
          source.known = Math.max(source.known, number);
        },
      })),
    breaks: MISSES_NOTHING,
  },
  {
    name: "followers-renumber-messages",
    what: "a replica sends the messages that it has not proposed under the next number",
    make: () =>
      patched(ShardSender, ({ onApplied }) => ({
        onApplied(group, number, published, isProposer) {
          onApplied.call(this, group, isProposer ? number : number + 1, published, isProposer);
        },
      })),
    breaks: ["a message arrives at most once", MISSES_NOTHING],
  },
]);
