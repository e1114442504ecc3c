import { StoredLibraries } from "sherd/core/execution/scripting";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const functionBugs: readonly Bug[] = [
  {
    name: "functions-not-stored",
    what: "a shard keeps the function libraries only in memory, so a restart or a snapshot loses them",
    make: () => patched(StoredLibraries, () => ({ writeChanges() {} })),
    profile: "transactions",
    commandNames: ["fcall", "set"],
    startsNew: true,
    foundBySeed: 1n,
  },
];
