import { LARGE_REQUEST_LIMITS, LEVEL_2 } from "sherd/core/base";
import type { CommandContext } from "sherd/core/execution/commands";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { functionBugs } from "./function-bugs.ts";
import { notificationBugs } from "./notification-bugs.ts";
import { inSpaces } from "./store-bugs.ts";
import { suspensionBugs } from "./suspension-bugs.ts";
import { FREQUENT_FLUSHES, FREQUENT_RESTARTS } from "./timings.ts";
import { typeBugs } from "./type-bugs.ts";

/** Runs the named commands with a context in which `change` overrides some members. */
const inTransactions = (
  change: (context: CommandContext) => Partial<CommandContext>,
  names: readonly string[],
): Sabotage => ({
  commands: (commandOf) => (opcode) => {
    const spec = commandOf(opcode);
    const { run } = spec ?? {};
    if (spec === undefined || run === undefined || !names.includes(spec.name)) return spec;
    return { ...spec, run: (context, slot, args) => run(replaceMethods(context, change(context)), slot, args) };
  },
});

/** The bugs of format level 2 that level 3 fixes, and bugs in large requests. */
export const level3Bugs: readonly Bug[] = [
  {
    name: "client-in-node-session",
    what: "SHERD.ONCE with the id of a node's session runs in that session",
    make: () => ({
      node: (node) =>
        replaceMethods(node, {
          execute(request) {
            const sessionHeader = request.sessionHeader && { ...request.sessionHeader, isFromClient: false };
            node.execute(replaceMethods(request, { sessionHeader }));
          },
        }),
    }),
    profile: "fault-free",
    workloads: ["session-intruder"],
    commandNames: ["set"],
    startsNew: true,
    breaks: "a client cannot use a node's session",
  },
  {
    name: "watch-misses-swap",
    what: "WATCH does not notice SWAPDB if the key has the same version in both databases",
    make: () => inTransactions(() => ({ lastSwapOf: () => 0 }), ["watch", "exec"]),
    profile: "fault-free",
    workloads: ["silent-changes"],
    commandNames: ["set"],
    startsNew: true,
    breaks: "EXEC aborts if a watched key has changed",
  },
  {
    name: "watch-misses-field-expiry",
    what: "WATCH does not notice that a field of a hash expires",
    make: () => inTransactions(() => ({ level: LEVEL_2 }), ["watch"]),
    profile: "fault-free",
    workloads: ["silent-changes"],
    commandNames: ["set"],
    startsNew: true,
    breaks: "EXEC aborts if a watched key has changed",
  },
  {
    name: "watch-misses-temporary-key",
    what: "WATCH does not notice that one script creates and deletes a key",
    make: () =>
      inTransactions(
        (context) => ({ change: (all) => context.change(all.map((one) => ({ ...one, hasExisted: false }))) }),
        ["eval", "evalsha"],
      ),
    profile: "fault-free",
    workloads: ["silent-changes"],
    commandNames: ["set"],
    startsNew: true,
    breaks: "EXEC aborts if a watched key has changed",
  },
  {
    name: "large-write-overtaken",
    what: "a connection starts its next command while a large write is still being logged in parts",
    make: () => ({ node: (node) => replaceMethods(node, { largeRequests: LARGE_REQUEST_LIMITS }) }),
    profile: "parts",
    startsNew: true,
    breaks: "linearizability",
  },
  {
    name: "staged-parts-not-stored",
    what: "the parts of a large write are kept only in memory, so a restart or a snapshot loses them",
    make: () =>
      inSpaces((keyspace) => {
        const put = keyspace.putSystem.bind(keyspace);
        keyspace.putSystem = (name, bytes) => (name.startsWith("staged:") ? undefined : put(name, bytes));
      }),
    profile: "parts",
    startsNew: true,
    profileChanges: { ...FREQUENT_RESTARTS, ...FREQUENT_FLUSHES },
    breaks: "the applied index is atomic with its data",
  },
  ...functionBugs,
  ...suspensionBugs,
  ...typeBugs,
  ...notificationBugs,
];
