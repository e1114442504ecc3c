import { bytesEqual, latin1, latin1Bytes } from "sherd/core/base";
import { type CommandContext, type Handler, slotOfKey } from "sherd/core/execution/commands";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";

/** Wraps the handler of one command. `make` is called once in each process. */
export const wrapped = (name: string, make: (wallMs: () => number) => (run: Handler) => Handler): Sabotage => ({
  commands(commandOf, wallMs) {
    const wrap = make(wallMs);
    return (opcode) => {
      const spec = commandOf(opcode);
      return spec?.name !== name || spec.run === undefined ? spec : { ...spec, run: wrap(spec.run) };
    };
  },
});

/** Makes the keys that `isMeant` selects look missing if they are not in a shard's memory. */
const withoutFetches =
  (isMeant: (key: Uint8Array, first: Uint8Array) => boolean) =>
  (run: Handler): Handler =>
  (context, slot, args) => {
    const get: CommandContext["get"] = (at, key) => {
      // Unlike `get`, `lengthOf` records no cache miss, which would make the runner abort the command.
      const isCold = context.databases === undefined && context.lengthOf(at, key) === undefined;
      return isCold && isMeant(key, args[0] as Uint8Array) ? null : context.get(at, key);
    };
    return run(replaceMethods(context, { get }), slot, args);
  };

/** A key of another slot may be missing because it belongs to another shard. */
const isOtherInSlot = (key: Uint8Array, first: Uint8Array): boolean =>
  !bytesEqual(key, first) && slotOfKey(key) === slotOfKey(first);

/** Moves the center of GEORADIUS by less than a millimetre, as another implementation of the sine would. */
function withOwnRounding(wallMs: () => number): (run: Handler) => Handler {
  const error = (wallMs() % 1_000) * 1e-12;
  return (run) => (context, slot, args) => {
    const longitude = Number(latin1(args[1] as Uint8Array)) + error;
    return run(context, slot, args.with(1, latin1Bytes(String(longitude))));
  };
}

const claimingByOwnClock =
  (wallMs: () => number) =>
  (run: Handler): Handler =>
  (context, slot, args) => {
    const claims = args.some((arg) => latin1(arg) === "claim");
    return run(claims ? replaceMethods(context, { nowMs: Math.floor(wallMs()) }) : context, slot, args);
  };

/** Bugs in SORT, HyperLogLogs, streams and geospatial indexes. */
export const typeBugs: readonly Bug[] = [
  {
    name: "sort-in-memory",
    what: "the patterns of SORT find only the keys that the replica has in memory",
    make: () => wrapped("sort", () => withoutFetches(isOtherInSlot)),
    profile: "crashes",
    commandNames: ["sort", "sort", "mset"],
    startsNew: true,
    breaks: "replicas apply entries identically",
  },
  {
    name: "pfadd-in-memory",
    what: "PFADD starts a new HyperLogLog if the replica does not have the stored one in memory",
    make: () => wrapped("pfadd", () => withoutFetches(bytesEqual)),
    profile: "crashes",
    commandNames: ["pfadd", "pfmerge", "pfcount"],
    startsNew: true,
    breaks: "replicas apply entries identically",
  },
  {
    name: "claim-by-own-clock",
    what: "XREADGROUP with CLAIM measures idle times with the replica's clock instead of log time",
    make: () => wrapped("xreadgroup", claimingByOwnClock),
    profile: "fault-free",
    workloads: ["streams"],
    commandNames: ["xadd", "xreadgroup", "xgroup|create"],
    startsNew: true,
    breaks: "replicas apply entries identically",
  },
  {
    name: "distances-by-host",
    what: "the distances that GEORADIUS stores depend on the floating-point functions of the replica's host",
    make: () => wrapped("georadius", withOwnRounding),
    profile: "fault-free",
    commandNames: ["geoadd", "georadius"],
    startsNew: true,
    breaks: "replicas apply entries identically",
  },
];
