import { MessageReceiver, Publisher, ShardSender } from "sherd/core/node";
import { DeliveryBacklog } from "sherd/core/service/pubsub";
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
    name: "round-skips-new-messages",
    what: "a round of deliveries moves a subscriber past the messages that have arrived between its time slices",
    make: () =>
      patched(DeliveryBacklog, ({ deliver }) => ({
        deliver(receiver, until) {
          const bytes = deliver.call(this, receiver, until);
          const discarding = { inbox: receiver.inbox, append() {} } as unknown as typeof receiver;
          if (bytes > 0 && receiver.socket !== undefined) this.catchUp(discarding);
          return bytes;
        },
      })),
    breaks: MISSES_NOTHING,
  },
  {
    name: "catch-up-keeps-position",
    what: "a subscriber that sends a command takes its messages from the backlog, and the round delivers them again",
    make: () =>
      patched(DeliveryBacklog, ({ catchUp }) => ({
        catchUp(receiver) {
          const next = receiver.inbox?.next ?? 0;
          const bytes = catchUp.call(this, receiver);
          if (receiver.inbox !== undefined) receiver.inbox.next = next;
          return bytes;
        },
      })),
    breaks: "a message arrives at most once",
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
