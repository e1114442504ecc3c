import { ByteReader, ByteWriter } from "sherd/core/base";
import { decodeMessage, encodeForward, MessageTag } from "sherd/core/replication/messages";
import type { Request } from "sherd/core/replication/replica";
import { REFUSAL_NOT_LOGGED } from "sherd/core/replication/routing";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { laneBugs } from "./lane-bugs.ts";
import { proxyBugs } from "./proxy-bugs.ts";

/** A node that retries several writes gives each the sequence number of the first. A single retry works correctly. */
const retriesRenumbered: Sabotage = {
  links(links) {
    const sent = new Set<string>();
    return replaceMethods(links, {
      send(to, bytes, ...rest) {
        const message = bytes[0] === MessageTag.forward ? decodeMessage(bytes) : undefined;
        const forward = message?.tag === MessageTag.forward ? message.forward : undefined;
        const sessionHeader = forward?.sessionHeader;
        if (forward === undefined || sessionHeader === undefined) return links.send(to, bytes, ...rest);
        const name = `${forward.group} ${sessionHeader.session} ${sessionHeader.sequence}`;
        const sequence = sent.has(name) ? sessionHeader.ackedBelow : sessionHeader.sequence;
        sent.add(name);
        links.send(to, encodeForward({ ...forward, sessionHeader: { ...sessionHeader, sequence } }), ...rest);
      },
    });
  },
};

/** A client session deduplicates only the retry of its oldest unanswered write. Later writes are executed again. */
function oldestRetryOnly(): Sabotage {
  const executed = new Set<string>();
  return {
    node: (node) =>
      replaceMethods(node, {
        execute(request) {
          const { sessionHeader, slot } = request;
          if (sessionHeader === undefined) return node.execute(request);
          const name = `${slot} ${sessionHeader.session} ${sessionHeader.sequence}`;
          if (executed.has(name) && sessionHeader.sequence > sessionHeader.ackedBelow) {
            return node.execute(replaceMethods(request, { sessionHeader: undefined }));
          }
          node.execute(
            replaceMethods(request, {
              complete(reply) {
                if (reply.type !== "error") executed.add(name);
                request.complete(reply);
              },
            }),
          );
        },
      }),
  };
}

/** The name prefix of a client session's row, and the offset of its reply count (docs/formats/entry.md). */
const CLIENT_SESSION = "client-session:";
const SESSION_HEADER_BYTES = 33;

/** Gives each reply the sequence number of the next reply, and the last reply that of the first. */
function rotateReplies(row: Uint8Array): Uint8Array {
  const input = new ByteReader(row);
  const out = new ByteWriter(row.length);
  out.bytes(input.take(SESSION_HEADER_BYTES));
  const replies = Array.from({ length: input.u32() }, () => ({ sequence: input.u64(), bytes: input.block() }));
  out.u32(replies.length);
  for (const [at, { bytes }] of replies.entries()) {
    out.u64(replies[(at + 1) % replies.length]?.sequence ?? 0);
    out.block(bytes);
  }
  return out.copy();
}

/**
 * All replicas still run the same commands, so this shows only when the restarted replica leads and a client retries.
 */
const loadedRepliesMixed: Sabotage = {
  store(store) {
    for (const keyspace of store.keyspaces) {
      const system = keyspace.system.bind(keyspace);
      keyspace.system = (name) => {
        const row = system(name);
        return row !== undefined && name.startsWith(CLIENT_SESSION) ? rotateReplies(row) : row;
      };
    }
    return store;
  },
};

const withoutUnloggedRefusal = (request: Request): Request =>
  request.sessionHeader === undefined
    ? request
    : replaceMethods(request, {
        complete(reply) {
          if (reply !== REFUSAL_NOT_LOGGED) request.complete(reply);
        },
      });

/**
 * A leader with a nearly full disk refuses a write of its own client's session, and steps down before it has logged the
 * refusal. The client then gets no reply.
 */
const unloggedRefusalDropped: Sabotage = {
  node: (node) =>
    replaceMethods(node, {
      execute: (request) => node.execute(withoutUnloggedRefusal(request)),
      coordinate: (request) => node.coordinate(withoutUnloggedRefusal(request)),
    }),
};

/** Bugs in the handling of writes that a node, a client or a proxy retries in a session. */
export const retryBugs: readonly Bug[] = [
  {
    name: "retries-renumbered",
    what: "forwarded writes that are retried together all get the sequence number of the first",
    make: () => retriesRenumbered,
    profile: "default",
    breaks: "replies match their commands",
  },
  {
    name: "oldest-retry-only",
    what: "only the oldest of a client's pipelined retries is deduplicated, and the others take effect again",
    make: oldestRetryOnly,
    profile: "default",
    breaks: "linearizability",
  },
  {
    name: "loaded-replies-mixed",
    what: "a restarted replica loads a client session's replies under the wrong sequence numbers",
    make: () => loadedRepliesMixed,
    profile: "default",
    breaks: "replicas have identical rows",
  },
  {
    name: "unlogged-refusal-dropped",
    what: "a write in a client's session gets no reply if the leader refuses it and steps down",
    make: () => unloggedRefusalDropped,
    profile: "refusals",
    workloads: ["transactions"],
    commandNames: ["rpush", "copy"],
    startsNew: true,
    breaks: "the cluster recovers after the faults",
  },
  ...proxyBugs,
  ...laneBugs,
];
