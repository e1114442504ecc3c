import { LEVEL_2 } from "sherd/core/base";
import type { CommandContext } from "sherd/core/execution/commands";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";

/** Runs the named commands with a context in which `change` overrides some members. */
const inTransactions = (change: Partial<CommandContext>, names: readonly string[]): Sabotage => ({
  commands: (commandOf) => (opcode) => {
    const spec = commandOf(opcode);
    const { run } = spec ?? {};
    if (spec === undefined || run === undefined || !names.includes(spec.name)) return spec;
    return { ...spec, run: (context, slot, args) => run(replaceMethods(context, change), slot, args) };
  },
});

/** The bugs of format level 2 that level 3 fixes. */
export const level3Bugs: readonly Bug[] = [
  {
    name: "client-in-node-session",
    what: "SHERD.ONCE with the id of a node's session runs in that session",
    make: () => ({
      node: (node) =>
        replaceMethods(node, {
          execute(request) {
            const origin = request.origin && { ...request.origin, isFromClient: false };
            node.execute(replaceMethods(request, { origin }));
          },
        }),
    }),
    profile: "calm",
    commandNames: ["set", "sherd.once"],
    foundBySeed: 1n,
  },
  {
    name: "watch-misses-swap",
    what: "WATCH does not notice SWAPDB if the key has the same version in both databases",
    make: () => inTransactions({ lastSwapOf: () => 0 }, ["watch", "exec"]),
    profile: "calm",
    commandNames: ["set", "watch"],
    foundBySeed: 1n,
  },
  {
    name: "watch-misses-field-expiry",
    what: "WATCH does not notice that a field of a hash expires",
    make: () => inTransactions({ level: LEVEL_2 }, ["watch"]),
    profile: "calm",
    commandNames: ["set", "watch"],
    foundBySeed: 1n,
  },
];
