import { ByteReader, ByteWriter } from "sherd/core/base";
import { decodeMessage, encodeForward, MessageTag } from "sherd/core/messages";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";

/** A node that sends several unanswered writes again gives each the number of the first. One retry alone is right. */
const retriesRenumbered: Sabotage = {
  links(links) {
    const sent = new Set<string>();
    return replaceMethods(links, {
      send(to, bytes, ...rest) {
        const message = bytes[0] === MessageTag.forward ? decodeMessage(bytes) : undefined;
        const forward = message?.tag === MessageTag.forward ? message.forward : undefined;
        const origin = forward?.origin;
        if (forward === undefined || origin === undefined) return links.send(to, bytes, ...rest);
        const name = `${forward.group} ${origin.session} ${origin.sequence}`;
        const sequence = sent.has(name) ? origin.ackedBelow : origin.sequence;
        sent.add(name);
        links.send(to, encodeForward({ ...forward, origin: { ...origin, sequence } }), ...rest);
      },
    });
  },
};

/** A client's session recognizes a retry only of its oldest unanswered write; retries behind that one run again. */
function oldestRetryOnly(): Sabotage {
  const executed = new Set<string>();
  return {
    node: (node) =>
      replaceMethods(node, {
        execute(request) {
          const { origin, slot } = request;
          if (origin === undefined) return node.execute(request);
          const name = `${slot} ${origin.session} ${origin.sequence}`;
          if (executed.has(name) && origin.sequence > origin.ackedBelow) {
            return node.execute(replaceMethods(request, { origin: undefined }));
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

/** docs/formats/entry.md: the row of a client's session, and the bytes before its count of replies. */
const CLIENT_SESSION = "client-session:";
const SESSION_HEAD_BYTES = 33;

/** Each reply gets the number of the next one, and the last gets that of the first. */
function rotateReplies(row: Uint8Array): Uint8Array {
  const input = new ByteReader(row);
  const out = new ByteWriter(row.length);
  out.bytes(input.take(SESSION_HEAD_BYTES));
  const replies = Array.from({ length: input.u32() }, () => ({ sequence: input.u64(), bytes: input.block() }));
  out.u32(replies.length);
  for (const [at, { bytes }] of replies.entries()) {
    out.u64(replies[(at + 1) % replies.length]?.sequence ?? 0);
    out.block(bytes);
  }
  return out.copy();
}

/** The same commands run as on other replicas, so it shows when the restarted replica leads and a client retries. */
const loadedRepliesMixed: Sabotage = {
  store(store) {
    for (const space of store.spaces) {
      const system = space.system.bind(space);
      space.system = (name) => {
        const row = system(name);
        return row !== undefined && name.startsWith(CLIENT_SESSION) ? rotateReplies(row) : row;
      };
    }
    return store;
  },
};

/** Bugs that show only when several commands are retried together. */
export const retryBugs: readonly Bug[] = [
  {
    name: "retries-renumbered",
    what: "forwarded writes that are sent again together all get the number of the first",
    make: () => retriesRenumbered,
    profile: "default",
    foundBySeed: 2n,
  },
  {
    name: "oldest-retry-only",
    what: "of a client's pipelined retries only the oldest is recognized, and the others take effect again",
    make: oldestRetryOnly,
    profile: "default",
    foundBySeed: 3n,
  },
  {
    name: "loaded-replies-mixed",
    what: "a restarted replica loads the replies of a client's session under each other's numbers",
    make: () => loadedRepliesMixed,
    profile: "default",
    foundBySeed: 8n,
  },
];
