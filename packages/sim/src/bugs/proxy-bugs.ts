import { latin1, latin1Bytes } from "sherd/core/base";
import type { ConnectionHandler } from "sherd/core/env";
import { Gathering, Input, Output, PendingWrites, Upstream } from "sherd/core/proxy/client";
import { Doubts } from "sherd/core/proxy/order";
import { Cancellations } from "sherd/core/proxy/sites";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { WorkloadNames } from "../workload/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

type Edit = (text: string) => string;

const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
/** The header of SHERD.ONCE, with its word count, its session and its sequence number. */
const ONCE = String.raw`\*(\d+)\r\n\$10\r\nSHERD\.ONCE\r\n\$\d+\r\n(\d+)\r\n\$\d+\r\n(\d+)\r\n\$\d+\r\n\d+\r\n`;
const INVALIDATE_ALL = ">2\r\n$10\r\ninvalidate\r\n_\r\n";

/** Edits the bytes between a proxy and its nodes. An edit misses whatever a chunk's end divides. */
const onWire = (requests: Edit, replies: Edit = (text) => text): Sabotage => ({
  proxyNetwork: (network) => ({
    dial(host, port, handler) {
      const edited = replaceMethods<ConnectionHandler>(handler, {
        onData: (bytes) => handler.onData(latin1Bytes(replies(latin1(bytes)))),
      });
      const connection = network.dial(host, port, edited);
      return replaceMethods(connection, { write: (bytes) => connection.write(latin1Bytes(requests(latin1(bytes)))) });
    },
  }),
});

function repeatRenumbered(): Sabotage {
  const lastOf = new Map<string, number>();
  return onWire((text) =>
    text.replace(new RegExp(ONCE, "g"), (_, words: string, session: string, sequence: string) => {
      // A session's id is unique only in its shard, but the high bits of its numbers are random.
      const name = `${session} ${Math.floor(Number(sequence) / 2 ** 32)}`;
      const next = Math.max(Number(sequence), (lastOf.get(name) ?? 0) + 1);
      lastOf.set(name, next);
      return `*${words}\r\n${["SHERD.ONCE", session, `${next}`, `${next}`].map(bulk).join("")}`;
    }),
  );
}

const popUnnumbered = (): Sabotage =>
  onWire((text) =>
    text.replace(
      new RegExp(String.raw`${ONCE}(?=\$\d+\r\nb\w*pop)`, "gi"),
      (_, words: string) => `*${Number(words) - 4}\r\n`,
    ),
  );

const watchForgotten = (): Sabotage =>
  onWire((text) =>
    text.replace(/\*4(\r\n\$11\r\nSHERD\.ROUND\r\n\$5\r\nGUARD\r\n)\$10\r\nWATCH-LOST\r\n\$\d+\r\n.*\r\n/g, "*2$1"),
  );

const orderIgnored = (): Sabotage =>
  onWire(
    (text) => text,
    (text) => text.replaceAll('"isTracking":false,"isOrdered":true', '"isTracking":null,"isOrdered":false'),
  );

/** The invalidations of the nodes still arrive. */
function gapNotInvalidated(): Sabotage {
  const fromNodes = new WeakSet<Uint8Array>();
  const parts = [
    patched(Upstream, ({ onFrame }) => ({
      onFrame(frame) {
        fromNodes.add(frame);
        onFrame.call(this, frame);
      },
    })),
    patched(Output, ({ push }) => ({
      push(frame) {
        if (fromNodes.has(frame) || latin1(frame) !== INVALIDATE_ALL) push.call(this, frame);
      },
    })),
  ];
  return {
    patch() {
      const undos = parts.map((part) => part.patch?.());
      return () => {
        for (const undo of undos) undo?.();
      };
    },
  };
}

const givesUpEarly = (): Sabotage =>
  patched(Upstream, () => ({
    *retry() {
      yield* [];
      return false;
    },
  }));

/** A hedge is an attempt whose number is also in flight on another open connection. */
function hedgeUnnumbered(): Sabotage {
  const sentByConnection = new Set<Set<string>>();
  return {
    proxyNetwork: (network) => ({
      dial(host, port, handler) {
        const sent = new Set<string>();
        sentByConnection.add(sent);
        const edit = (header: string, words: string): string => {
          const isHedge = [...sentByConnection].some((other) => other !== sent && other.has(header));
          sent.add(header);
          return isHedge ? `*${Number(words) - 4}\r\n` : header;
        };
        const onClose: ConnectionHandler["onClose"] = (reason) => {
          sentByConnection.delete(sent);
          handler.onClose(reason);
        };
        const connection = network.dial(host, port, replaceMethods(handler, { onClose }));
        return replaceMethods(connection, {
          write: (bytes) => connection.write(latin1Bytes(latin1(bytes).replace(new RegExp(ONCE, "g"), edit))),
          close() {
            sentByConnection.delete(sent);
            connection.close();
          },
        });
      },
    }),
  };
}

const proxied = (...workloads: WorkloadNames): Pick<Bug, "workloads" | "startsNew"> => ({
  workloads: ["proxies", ...workloads],
  startsNew: true,
});

const withPatientClients = withProfile("crashes", [
  {
    name: "proxy-renumbers-repeat",
    what: "the proxy repeats a write under a new sequence number",
    make: repeatRenumbered,
    ...proxied("streams"),
    breaks: ["linearizability", "a delivered entry is pending until XACK"],
  },
  {
    name: "proxy-pops-unnumbered",
    what: "the proxy sends a blocking pop without a sequence number, and repeats it",
    make: popUnnumbered,
    ...proxied("queues"),
    // Without its number the pop blocks on the node, and a push then waits behind it as behind any overdue write.
    breaks: [
      "every request gets a reply",
      "blocked clients get each element once",
      "no client stays blocked while its key has an element",
    ],
  },
  {
    name: "proxy-forgets-watch",
    what: "a transaction commits although its WATCH was lost with a connection",
    make: watchForgotten,
    ...proxied("silent-changes"),
    breaks: ["EXEC aborts if a watched key has changed", "linearizability"],
  },
  {
    name: "proxy-splits-ordered-round",
    what: "the proxy splits the round of an ordered pipeline by shard, so that commands overtake each other",
    make: orderIgnored,
    ...proxied("pipelines"),
    breaks: "strict serializability",
  },
  {
    name: "proxy-hides-gap",
    what: "a client's cache is not invalidated after its connection to the node was lost",
    make: gapNotInvalidated,
    ...proxied("caches"),
    breaks: "no client keeps a stale value unnoticed",
  },
  {
    name: "proxy-gives-up-early",
    what: "the proxy reports the first failed attempt to its client",
    make: givesUpEarly,
    ...proxied(),
    breaks: "a proxy hides faults from its clients",
  },
  {
    name: "proxy-gathers-for-ever",
    what: "a job that waits for more requests starts only if they come",
    make: () => patched(Gathering, () => ({ wakeSoon() {} })),
    ...proxied("pipelines"),
    breaks: ["every request gets a reply", "a proxy serves while a quorum exists"],
  },
]);

const withImpatientClients = withProfile("proxy", [
  {
    name: "proxy-overtakes-closed-client",
    what: "later writes do not wait for those of a client that has just closed its connection",
    make: () => patched(PendingWrites, () => ({ claimAsAbandoned() {} })),
    ...proxied("impatient-clients"),
    breaks: "an abandoned write never takes effect after a later one",
  },
  {
    name: "proxy-overtakes-overdue-write",
    what: "later writes wait for an overdue one only once the proxy has seen its client's close",
    make: () => patched(PendingWrites, () => ({ claimAsOverdue() {} })),
    ...proxied("impatient-clients"),
    breaks: "an abandoned write never takes effect after a later one",
  },
  {
    name: "proxy-ends-short-claim",
    what: "the claim of a short pipeline ends with its overdue job, although its client's close may still be on the way",
    make: () => patched(Input, () => ({ hasBacklogBeyond: () => true })),
    situation: "a close arrives after the overdue job has ended",
    ...proxied("impatient-clients"),
    breaks: "an abandoned write never takes effect after a later one",
  },
  {
    name: "proxy-trusts-declared-keys",
    what: "a script in doubt holds up only its declared keys, and a later script waits only for those",
    make: () => patched(Doubts, () => ({ conflictOf: () => undefined })),
    situation: "a script arrives after its client has timed out",
    ...proxied("impatient-clients"),
    breaks: "an abandoned write never takes effect after a later one",
  },
  {
    name: "proxy-skips-cancellation",
    what: "an abandoned write that is still on its way to a shard is not cancelled",
    make: () => patched(Cancellations, () => ({ add: (write) => write.onDone() })),
    ...proxied("impatient-clients"),
    breaks: "an abandoned write never takes effect after a later one",
  },
  {
    name: "proxy-hedges-unnumbered",
    what: "the attempt through a second node lacks the sequence number of the first",
    make: hedgeUnnumbered,
    ...proxied("impatient-clients"),
    breaks: "a write through a proxy takes effect once",
  },
  {
    name: "proxy-trusts-dead-connection",
    what: "a request on a silent connection is neither hedged nor given a deadline",
    make: () => patched(Upstream, () => ({ tick() {} })),
    ...proxied("impatient-clients"),
    breaks: ["every request gets a reply", "a proxy serves while a quorum exists"],
  },
]);

/** Bugs in the proxy. */
export const proxyBugs: readonly Bug[] = [...withPatientClients, ...withImpatientClients];
