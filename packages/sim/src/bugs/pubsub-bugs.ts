import type { NodeId } from "sherd/core/base";
import { EventReceiver, MessageReceiver, Publisher, ShardSender } from "sherd/core/node";
import { MessageTag } from "sherd/core/replication/messages";
import { DeferredCommands } from "sherd/core/service/connection";
import { DeliveryBacklog } from "sherd/core/service/pubsub";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import { MISSES_NO_EVENT } from "../workload/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const MISSES_NOTHING = "a connected subscriber misses no acknowledged message";

/** This is shortly before the publishers stop. */
const SILENT_FROM_MS = 12_000;

/** A node's last messages never reach one of its peers, as if the node had died with them in its send queue. */
function lastMessagesLost(): Sabotage {
  let deaf: NodeId | undefined;
  return {
    links: (links, at) =>
      replaceMethods(links, {
        send(to, message, ...rest) {
          const isLate = at.world.nowMs >= SILENT_FROM_MS && message[0] === MessageTag.nodePublished;
          if (isLate) deaf ??= to;
          if (isLate && to === deaf) at.onMessageLost(to);
          else links.send(to, message, ...rest);
        },
      }),
  };
}

/** Near the end, the links lose some messages with keyspace events, and perhaps all requests to resend them. */
const eventsLost = (losesRequests: boolean) => (): Sabotage => ({
  links: (links, at) => {
    const random = at.world.random.stream("lost events");
    return replaceMethods(links, {
      send(to, message, ...rest) {
        const [tag, isLate] = [message[0], at.world.nowMs >= SILENT_FROM_MS];
        const isLost =
          tag === MessageTag.shardEvents
            ? isLate && random.chance(0.02)
            : losesRequests && tag === MessageTag.resendEvents;
        if (isLost) at.onMessageLost(to);
        else links.send(to, message, ...rest);
      },
    });
  },
});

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
    timing: lastMessagesLost,
    breaks: MISSES_NOTHING,
  },
  {
    name: "script-overtakes-publish",
    what: "a script starts although an earlier PUBLISH of its connection still waits for the writes before it",
    make: () => ({
      patch() {
        const { prototype } = DeferredCommands;
        const original = Object.getOwnPropertyDescriptor(prototype, "hasMessages") as PropertyDescriptor;
        Object.defineProperty(prototype, "hasMessages", { ...original, get: () => false });
        return () => void Object.defineProperty(prototype, "hasMessages", original);
      },
    }),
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
    name: "event-gap-not-resent",
    what: "a node continues with the next keyspace events of a shard that arrive, instead of asking for the missing ones",
    make: () =>
      patched(EventReceiver, () => ({
        onGap(_from, source, range) {
          source.delivered = range.from;
        },
      })),
    timing: eventsLost(false),
    startsNew: true,
    breaks: MISSES_NO_EVENT,
  },
  {
    name: "event-subscribers-stay-open",
    what: "a node that gives up keyspace events does not close their subscribers",
    make: () =>
      patched(EventReceiver, () => ({
        giveUp(source, upTo) {
          source.delivered = upTo;
        },
      })),
    timing: eventsLost(true),
    startsNew: true,
    breaks: MISSES_NO_EVENT,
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
