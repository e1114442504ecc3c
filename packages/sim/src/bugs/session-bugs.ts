import { ABORTED } from "sherd/core/execution/commands";
import { CommandRunner } from "sherd/core/execution/state-machine";
import { UniqueNumbers } from "sherd/core/node";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const FORWARD = 3;
const SESSION_AT = 17;
const ARGS_AT = SESSION_AT + 24;
/** The offset of the arguments in a message without a session, which has session id 0 and no sequence numbers. */
const BARE_ARGS_AT = SESSION_AT + 12;

/** Forwarded writes lose their session, so their retries are not deduplicated. */
const retryWithoutSession: Sabotage = {
  links: (links) =>
    replaceMethods(links, {
      send(to, message) {
        const view = new DataView(message.buffer, message.byteOffset, message.length);
        if (message[0] !== FORWARD || view.getBigUint64(SESSION_AT, true) === 0n) return links.send(to, message);
        const bare = new Uint8Array(message.length - (ARGS_AT - BARE_ARGS_AT));
        bare.set(message.subarray(0, SESSION_AT));
        bare.set(message.subarray(ARGS_AT), BARE_ARGS_AT);
        links.send(to, bare);
      },
    }),
};

/** A forwarded write gets the sequence number, and therefore the reply, of the previous write. */
const sequenceReused: Sabotage = {
  links: (links, { world }) => {
    const random = world.random.stream("reused numbers");
    return replaceMethods(links, {
      send(to, message) {
        const sent = message.slice();
        const view = new DataView(sent.buffer);
        if (sent[0] === FORWARD && view.getBigUint64(SESSION_AT, true) !== 0n && random.chance(0.03)) {
          const sequence = view.getBigUint64(SESSION_AT + 8, true);
          if (sequence > 1n) view.setBigUint64(SESSION_AT + 8, sequence - 1n, true);
        }
        links.send(to, sent);
      },
    });
  },
};

const ANSWER = 4;
const ID_AT = 1;

/** The replies to two forwarded commands are swapped. */
const repliesSwapped: Sabotage = {
  links: (links, { world }) => {
    const random = world.random.stream("swapped answers");
    let held: { readonly to: Parameters<typeof links.send>[0]; readonly message: Uint8Array } | undefined;
    return replaceMethods(links, {
      send(to, message) {
        if (message[0] !== ANSWER) return links.send(to, message);
        const sent = message.slice();
        const other = held;
        held = undefined;
        if (other?.to === to) {
          const ids = [sent, other.message].map((bytes) => bytes.slice(ID_AT, ID_AT + 8));
          sent.set(ids[1] as Uint8Array, ID_AT);
          other.message.set(ids[0] as Uint8Array, ID_AT);
        } else if (other === undefined && random.chance(0.05)) {
          held = { to, message: sent };
          return;
        }
        if (other !== undefined) links.send(other.to, other.message);
        links.send(to, sent);
      },
    });
  },
};

/** Sessions are not flushed, so a restarted replica has none. */
const sessionsForgotten: Sabotage = {
  image: (rows) => new Map([...rows].filter(([key]) => !key.includes("session:"))),
};

/** The file in the data directory that stores the node's identity and boot counter. */
const NUMBERS_PER_BOOT = 2 ** 36;

/** Request ids lack the boot counter, so a process reuses those of the previous process. */
const bootCounterIgnored = patched(UniqueNumbers, ({ next }) => ({
  next() {
    return next.call(this) % NUMBERS_PER_BOOT;
  },
}));

/** Some replies between nodes are lost on a healthy link. */
const repliesLost: Sabotage = {
  links: (links, { world }) => {
    const random = world.random.stream("lost answers");
    return replaceMethods(links, {
      send(to, message) {
        if (message[0] !== ANSWER || random.chance(0.99)) links.send(to, message);
      },
    });
  },
};

/** A node drops the session and sequence number of a client's write, so a retry is executed again. */
const clientSequenceDropped: Sabotage = {
  node: (node) =>
    replaceMethods(node, {
      execute: (request) => node.execute(replaceMethods(request, { sessionHeader: undefined })),
    }),
};

export const sessionBugs: readonly Bug[] = [
  {
    name: "retry-twice",
    what: "a retried write takes effect twice",
    make: () => retryWithoutSession,
    profile: "network",
    breaks: "linearizability",
  },
  {
    name: "sequence-reused",
    what: "a forwarded write gets the sequence number, and therefore the reply, of another write",
    make: () => sequenceReused,
    profile: "fault-free",
    breaks: ["linearizability", "SCAN and DBSIZE match the existing keys", "replies match their commands"],
  },
  {
    name: "replies-swapped",
    what: "a command gets the reply of another command",
    make: () => repliesSwapped,
    profile: "fault-free",
    breaks: "replies match their commands",
  },
  {
    name: "sessions-forgotten",
    what: "sessions are not persisted atomically with the effects of their commands",
    make: () => sessionsForgotten,
    profile: "crashes",
    breaks: ["the applied index is atomic with its data", "replicas apply entries identically"],
  },
  {
    name: "boot-counter-ignored",
    what: "a process reuses the request ids of the previous process",
    make: () => bootCounterIgnored,
    profile: "crashes",
    breaks: "request ids are unique across restarts",
  },
  {
    name: "client-sequence-dropped",
    what: "the sequence number of a client's write is not stored in the log",
    make: () => clientSequenceDropped,
    profile: "repeats",
    breaks: "linearizability",
  },
  {
    name: "refused-write-has-run",
    what: "a write takes effect although it is refused for lack of room for its reply",
    make: () =>
      patched(CommandRunner, ({ run }) => ({
        run(spec, command, index, position, replyBytesMax) {
          const reply = run.call(this, spec, command, index, position);
          if (reply === ABORTED || replyBytesMax === undefined) return reply;
          return this.checkReplySize(spec, command, command.slot, 0) ?? reply;
        },
      })),
    profile: "repeats",
    breaks: ["each command of a session takes effect once", "linearizability"],
  },
  {
    name: "replies-lost",
    what: "one reply in a hundred between nodes is lost on a healthy link",
    make: () => repliesLost,
    profile: "fault-free",
    breaks: "without faults every command gets a prompt, definite reply",
  },
];
