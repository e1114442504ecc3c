import { databaseOf, latin1, withDatabaseNumber } from "sherd/core/base";
import { type CommandContext, type Handler, type Reply, slotOfKey } from "sherd/core/execution/commands";
import { Summarizer } from "sherd/core/json";
import { isInlineBlob, PagedString } from "sherd/core/storage/btree";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";
import { wrapped } from "./type-bugs.ts";

const msetSplit: Sabotage = {
  node: (node) =>
    replaceMethods(node, {
      coordinate(request) {
        const { spec, args } = request;
        if (spec.name !== "json.mset") return node.coordinate(request);
        const sendFrom = (at: number): void => {
          const complete = (reply: Reply): void =>
            reply.type === "error" || at + 3 === args.length ? request.complete(reply) : sendFrom(at + 3);
          const slot = withDatabaseNumber(databaseOf(request.slot), slotOfKey(args[at] as Uint8Array));
          node.coordinate({ spec, slot, args: args.slice(at, at + 3), redirect: false, allowStale: false, complete });
        };
        sendFrom(0);
      },
    }),
};

const KEPT_ROW_BYTES_MAX = 50;

const withoutLongRows =
  (run: Handler): Handler =>
  (context, slot, args) => {
    const put: CommandContext["put"] = (at, key, row) => {
      if (!isInlineBlob(row.payload) || row.payload.length <= KEPT_ROW_BYTES_MAX) context.put(at, key, row);
    };
    return run(replaceMethods(context, { put }), slot, args);
  };

/** The documents of the fuzzing clients end with `true}`. */
const withoutLastPage =
  (run: Handler): Handler =>
  (context, slot, args) => {
    const putPage: CommandContext["pages"]["putPage"] = (at, id, page, bytes) => {
      if (bytes === null || !latin1(bytes).endsWith("true}")) context.pages.putPage(at, id, page, bytes);
    };
    return run(replaceMethods(context, { pages: replaceMethods(context.pages, { putPage }) }), slot, args);
  };

/** Only the length that JSON.ARRAPPEND returns shows this, because the text stays intact. */
const commasUncounted = (): Sabotage =>
  patched(Summarizer, ({ next }) => ({
    next(bytes) {
      const summary = next.call(this, bytes);
      return summary.state === 0 || summary.lowestDepth < 2 ? summary : { ...summary, commas: 0 };
    },
  }));

/** BF.INSERT sets bits by writing single bytes. */
const bitsOverwritten = (): Sabotage =>
  patched(PagedString, ({ write }) => ({
    write(offset, bytes) {
      const old = bytes.length === 1 && offset < this.length ? this.byteAt(offset) : undefined;
      return write.call(this, offset, old === undefined ? bytes : bytes.map((byte) => byte & ~old));
    },
  }));

/** Bugs in JSON documents and Bloom filters. All replicas make the same mistake, so comparing them finds nothing. */
export const blobBugs: readonly Bug[] = [
  {
    name: "json-mset-split",
    what: "JSON.MSET across shards commits its keys one after another",
    make: () => msetSplit,
    profile: "fault-free",
    workloads: ["blobs"],
    commandNames: ["json.mget"],
    startsNew: true,
    breaks: "JSON.MSET is atomic",
  },
  {
    name: "json-append-lost",
    what: "JSON.ARRAPPEND acknowledges a change that makes a row longer than 50 bytes, but does not store it",
    make: () => wrapped("json.arrappend", () => withoutLongRows),
    profile: "crashes",
    workloads: ["blobs"],
    commandNames: ["json.mget"],
    startsNew: true,
    breaks: "strict serializability",
  },
  {
    name: "json-page-missing",
    what: "JSON.SET does not write the last page of a document",
    make: () => wrapped("json.set", () => withoutLastPage),
    profile: "crashes",
    commandNames: ["json.set"],
    startsNew: true,
    breaks: "every page belongs to exactly one value",
  },
  {
    name: "json-commas-uncounted",
    what: "the summary of a chunk that starts within a string of an array counts no commas",
    make: commasUncounted,
    profile: "crashes",
    workloads: ["blobs"],
    commandNames: ["json.mget"],
    startsNew: true,
    breaks: "strict serializability",
  },
  {
    name: "bloom-bits-overwritten",
    what: "setting a bit in a page of a Bloom filter clears the other bits of its byte",
    make: bitsOverwritten,
    profile: "moves",
    workloads: ["blobs"],
    commandNames: ["bf.exists"],
    startsNew: true,
    breaks: "a Bloom filter never forgets an item",
  },
];
