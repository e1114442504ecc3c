import { StoredLibraries } from "sherd/core/execution/scripting";
import { FINISH, LockingBatch, ParticipantFeature } from "sherd/core/execution/state-machine";
import type { Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

/** These runs have no fuzzing clients, because each change of a library repairs the libraries of all shards. */
const DEPLOYMENTS = { workloads: ["transactions"], startsNew: true } as const;

/** A finish is delayed as by a slow link, so that more reads arrive before it. */
const FINISH_DELAY_MS = 50;

export const lateFinishes: Sabotage = {
  node(node, { world, process }) {
    const { routing } = node.components;
    const route = routing.route.bind(routing);
    routing.route = (...args) => {
      if (args[1].spec !== FINISH) return route(...args);
      const send = (): void => {
        route(...args);
        node.requestIteration();
      };
      world.after(FINISH_DELAY_MS, () => process.run(send));
    };
    return node;
  },
};

const preparedIgnored: Sabotage = {
  ...patched(LockingBatch, () => ({ blocksLibraries: () => false })),
  ...lateFinishes,
};

export const functionBugs: readonly Bug[] = [
  {
    name: "functions-not-stored",
    what: "a shard keeps the function libraries only in memory, so a restart or a snapshot loses them",
    make: () => patched(StoredLibraries, () => ({ writeChanges() {} })),
    ...DEPLOYMENTS,
    profile: "crashes",
    breaks: ["a change of functions is atomic and durable", "replicas apply entries identically"],
  },
  {
    name: "functions-stay-behind",
    what: "a handover does not bring the function libraries, so a new shard has none",
    make: () =>
      patched(ParticipantFeature, ({ prepare }) => ({
        prepare(given, bytes) {
          const { changes } = given;
          const libraries = changes.acquisition === undefined ? changes.libraries : undefined;
          return prepare.call(this, { ...given, changes: { ...changes, libraries } }, bytes);
        },
      })),
    ...DEPLOYMENTS,
    profile: "moves",
    breaks: "a change of functions is atomic and durable",
  },
  {
    name: "fcall-ignores-prepared",
    what: "FCALL does not wait for a prepared change of the libraries, so it misses an acknowledged one",
    make: () => preparedIgnored,
    ...DEPLOYMENTS,
    profile: "fault-free",
    breaks: "a change of functions is atomic and durable",
  },
];
