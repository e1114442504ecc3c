import { latin1, latin1Bytes } from "sherd/core/base";
import { type CollectionPages, type CommandSpec, commandByName, NIL_ARRAY } from "sherd/core/execution/commands";
import { decodeKeyOffer, KEY_WAIT } from "sherd/core/execution/state-machine";
import type { Request } from "sherd/core/node";
import { idOf } from "sherd/core/storage/btree";
import { RowKind } from "sherd/core/storage/store";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";

type Run = NonNullable<CommandSpec["run"]>;

/** Wraps the `run` function of the named commands with `change`. */
const commands = (names: readonly string[], change: (run: Run) => Run): Sabotage => ({
  commands: (commandOf) => (opcode) => {
    const spec = commandOf(opcode);
    return spec?.run === undefined || !names.includes(spec.name) ? spec : { ...spec, run: change(spec.run) };
  },
});

/** Rewrites, with `change`, the requests by which a node asks the leader to wake a blocked client. */
const keyWaits = (change: (request: Request) => Partial<Request>): Sabotage => ({
  node: (node) =>
    replaceMethods(node, {
      execute: (request) =>
        node.execute(request.spec === KEY_WAIT ? replaceMethods(request, change(request)) : request),
    }),
});

const trimKeepsOneMore = commands(["ltrim"], (run) => (context, slot, args) => {
  const [key, start, stop] = args as [Uint8Array, Uint8Array, Uint8Array];
  const row = context.get(slot, key);
  const first = Number(latin1(start));
  const isHit = row?.kind === RowKind.list && idOf(row.payload) !== 0 && first > 0;
  return run(context, slot, isHit ? [key, latin1Bytes(`${first - 1}`), stop] : args);
});

/** Deletes the field and sets it again. The hash must have no pages, so that neither step can miss one. */
const incrementMovesField = commands(["hincrby"], (run) => (context, slot, args) => {
  const [key, field] = args as [Uint8Array, Uint8Array];
  const reply = run(context, slot, args);
  const row = context.get(slot, key);
  if (reply.type !== "integer" || row?.kind !== RowKind.hash || idOf(row.payload) !== 0) return reply;
  commandByName(latin1Bytes("hdel"))?.run?.(context, slot, [key, field]);
  return run(context, slot, [key, field, latin1Bytes(String(reply.value))]);
});

const failedScriptUndone = commands(["eval", "evalsha"], (run) => (context, slot, args) => {
  const writes: (() => unknown)[] = [];
  const pages = replaceMethods<CollectionPages>(context.pages, {
    putPage: (...page) => void writes.push(() => context.pages.putPage(...page)),
    unlink: (...cut) => void writes.push(() => context.pages.unlink(...cut)),
  });
  const deferring = replaceMethods(context, { pages, change: (rows) => void writes.push(() => context.change(rows)) });
  const reply = run(deferring, slot, args);
  if (reply.type !== "error") for (const write of writes) write();
  return reply;
});

/** Versions are log positions, so every replica drops the same replies. */
const poppedElementLost = commands(["blpop", "bzpopmin"], (run) => (context, slot, args) => {
  const reply = run(context, slot, args);
  return reply.type === "array" && context.version % 3 === 0 ? NIL_ARRAY : reply;
});

/** The first argument starts with a u8 kind and the u32 number of milliseconds waited. */
const waitedTimeForgotten = keyWaits(({ args: [first, ...keys] }) => ({
  args: [(first as Uint8Array).slice().fill(0, 1, 5), ...keys],
}));

const waitNotRenewed = keyWaits((request) => ({
  complete(reply) {
    if (decodeKeyOffer(reply) !== undefined) request.complete(reply);
  },
}));

const COLLECTIONS = ["lmove", "rpush"];
const QUEUES = ["blpop", "rpush"];

/** All replicas make these mistakes identically, so only the model detects them. */
export const modelBugs: readonly Bug[] = [
  {
    name: "trim-keeps-one-more",
    what: "LTRIM keeps one element too many in a list that has pages",
    make: () => trimKeepsOneMore,
    profile: "crashes",
    workloads: ["collections"],
    commandNames: COLLECTIONS,
    breaks: "collections and scripts behave as in Redis",
  },
  {
    name: "increment-moves-field",
    what: "HINCRBY moves a field to the end of a small hash",
    make: () => incrementMovesField,
    profile: "crashes",
    workloads: ["hash-order"],
    commandNames: ["hvals"],
    startsNew: true,
    breaks: "a small hash keeps its insertion order",
  },
  {
    name: "failed-script-undone",
    what: "a script that fails midway loses what it has written",
    make: () => failedScriptUndone,
    profile: "crashes",
    workloads: ["collections"],
    commandNames: COLLECTIONS,
    breaks: "collections and scripts behave as in Redis",
  },
  {
    name: "popped-element-lost",
    what: "some blocking pops remove an element but return none",
    make: () => poppedElementLost,
    profile: "crashes",
    workloads: ["queues"],
    commandNames: QUEUES,
    breaks: "blocked clients get each element once",
  },
  {
    name: "waited-time-forgotten",
    what: "a blocked client moves to the end of the queue when its node renews the wait with the leader",
    make: () => waitedTimeForgotten,
    profile: "fault-free",
    workloads: ["queues"],
    commandNames: QUEUES,
    breaks: "the client that has waited longest is served first",
  },
  {
    name: "wait-not-renewed",
    what: "a node does not renew the wait of a client that is still blocked",
    make: () => waitNotRenewed,
    profile: "fault-free",
    workloads: ["queues"],
    commandNames: QUEUES,
    breaks: "no client stays blocked while its key has an element",
  },
];
