import { type GroupId, type Index, latin1 } from "sherd/core/base";
import type { Request } from "sherd/core/node";
import { BOOTSTRAP, type Entry, type RaftCore } from "sherd/core/raft";
import { replaceMethods, type Sabotage } from "../node/index.ts";

export const readWithoutRound: Sabotage = {
  raft(core: RaftCore) {
    const asked: { readonly group: GroupId; readonly context: number }[] = [];
    const committed = new Map<GroupId, Index>();
    return replaceMethods(core, {
      readIndex: (group, context) => void asked.push({ group, context }),
      exec(events) {
        const more = core.exec(
          replaceMethods(events, {
            onCommitted(group, entries) {
              const last = entries.at(-1);
              if (last !== undefined) committed.set(group, last.index);
              events.onCommitted(group, entries);
            },
          }),
        );
        for (const { group, context } of asked.splice(0)) {
          events.onReadReady(group, context, committed.get(group) ?? (0 as Index));
        }
        return more;
      },
    });
  },
};

/** A proposal that is still in flight is reported as dropped. */
export const refusedAfterPropose: Sabotage = {
  raft: (core, { world }) => {
    const random = world.random.stream("refused proposals");
    return replaceMethods(core, {
      exec: (events) =>
        core.exec(
          replaceMethods(events, {
            onProposed(group, proposalId, term, index) {
              if (random.chance(0.01)) events.onDropped(group, proposalId, 0);
              else events.onProposed(group, proposalId, term, index);
            },
          }),
        ),
    });
  },
};

const SLOW_MS = 60;

/** Votes and acknowledgements are sent before they are durable. The disk is slowed so that crashes hit that window. */
export const messagesBeforePersist: Sabotage = {
  disk: (disk, { world, process }) =>
    replaceMethods(disk, {
      open(path) {
        const file = disk.open(path);
        return replaceMethods(file, {
          write(position, parts, done) {
            const copies = parts.map((part) => part.slice());
            world.after(SLOW_MS, () => process.run(() => file.write(position, copies, done)));
          },
        });
      },
    }),
  raft: (core) =>
    replaceMethods(core, {
      exec: (events) =>
        core.exec(
          replaceMethods(events, {
            onReady(ready) {
              for (const message of ready.messagesAfterPersist) events.onMessage(ready.group, message);
              events.onReady(replaceMethods(ready, { messagesAfterPersist: [] }));
            },
          }),
        ),
    }),
};

/** The group's configuration is not flushed, so a restarted replica believes that it is the only voter. */
export const membershipForgotten: Sabotage = {
  raft: (core) =>
    replaceMethods(core, {
      open: (start) =>
        core.open(
          start.applied > BOOTSTRAP.index
            ? { ...start, confState: { ...start.confState, voters: [start.replica] } }
            : start,
        ),
    }),
};

/** Any replica serves reads, as if the client had sent READONLY. */
export const followerReads: Sabotage = {
  node: (node) =>
    replaceMethods(node, { execute: (request) => node.execute(replaceMethods(request, { allowStale: true })) }),
};

/** The message type `MsgAppendResponse` of raft-rs. */
const APPEND_RESPONSE = 4;

/** Some acknowledgements are sent before their entries are durable. */
export const someAppendedEarly: Sabotage = {
  raft: (core, { world }) => {
    const random = world.random.stream("early acknowledgements");
    return replaceMethods(core, {
      exec: (events) =>
        core.exec(
          replaceMethods(events, {
            onReady(ready) {
              const early = ready.messagesAfterPersist.filter(
                ({ type }) => type === APPEND_RESPONSE && random.chance(0.02),
              );
              for (const message of early) events.onMessage(ready.group, message);
              const messagesAfterPersist = ready.messagesAfterPersist.filter((message) => !early.includes(message));
              events.onReady(replaceMethods(ready, { messagesAfterPersist }));
            },
          }),
        ),
    });
  },
};

/** An entry's zero-copy buffer is reused once this replica has applied it, although slow followers still need it. */
export const entriesReused: Sabotage = {
  raft(core) {
    const committed = new Map<GroupId, Entry[]>();
    return replaceMethods(core, {
      applied(group, index) {
        const entries = committed.get(group) ?? [];
        while ((entries[0]?.index ?? Number.POSITIVE_INFINITY) <= index) entries.shift()?.data.fill(0);
        core.applied(group, index);
      },
      exec: (events) =>
        core.exec(
          replaceMethods(events, {
            onCommitted(group, entries) {
              committed.set(group, [...(committed.get(group) ?? []), ...entries]);
              events.onCommitted(group, entries);
            },
          }),
        ),
    });
  },
};

/** A GET shares the reply of an in-flight GET of the same key, whose ReadIndex round started too early for it. */
export const readsJoined: Sabotage = {
  node(node) {
    const waiting = new Map<string, Request[]>();
    return replaceMethods(node, {
      execute(request) {
        if (request.spec.name !== "get" || request.redirect || request.allowStale) return node.execute(request);
        const key = latin1(request.args[0] as Uint8Array);
        const joined = waiting.get(key);
        if (joined !== undefined) return void joined.push(request);
        const all = [request];
        waiting.set(key, all);
        node.execute(
          replaceMethods(request, {
            complete(reply) {
              waiting.delete(key);
              for (const one of all) one.complete(reply);
            },
          }),
        );
      },
    });
  },
};
