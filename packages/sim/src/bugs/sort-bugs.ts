import { bytesEqual } from "sherd/core/base";
import type { CommandContext, Handler } from "sherd/core/execution/commands";
import { replaceMethods } from "../node/index.ts";
import type { Bug } from "./bug.ts";

/** Makes the keys that patterns name look missing if they are not in memory. */
const withoutFetches =
  (run: Handler): Handler =>
  (context, slot, args) => {
    const get: CommandContext["get"] = (at, key) =>
      !bytesEqual(key, args[0] as Uint8Array) && context.lengthOf(at, key) === undefined ? null : context.get(at, key);
    return run(replaceMethods(context, { get }), slot, args);
  };

export const sortBugs: readonly Bug[] = [
  {
    name: "sort-in-memory",
    what: "the patterns of SORT find only the keys that the replica has in memory",
    make: () => ({
      commands: (commandOf) => (opcode) => {
        const spec = commandOf(opcode);
        return spec?.name !== "sort" || spec.run === undefined ? spec : { ...spec, run: withoutFetches(spec.run) };
      },
    }),
    profile: "crashes",
    commandNames: ["sort", "sort", "rpush", "rpushx", "mset"],
    startsNew: true,
    foundBySeed: 1n,
  },
];
