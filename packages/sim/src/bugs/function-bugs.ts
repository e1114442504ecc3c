import { StoredLibraries } from "sherd/core/execution/scripting";
import { SlotMoveFeature } from "sherd/core/execution/state-machine";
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
  {
    name: "move-forgets-functions",
    what: "a shard that gets its first slots does not get the function libraries",
    make: () =>
      patched(SlotMoveFeature, ({ handoverOf }) => ({
        handoverOf(step) {
          const handover = handoverOf.call(this, step);
          if (Array.isArray(handover)) return handover;
          return { ...handover, destination: { ...handover.destination, libraries: undefined } };
        },
      })),
    profile: "moves",
    commandNames: [],
    startsNew: true,
    foundBySeed: 1n,
  },
];
