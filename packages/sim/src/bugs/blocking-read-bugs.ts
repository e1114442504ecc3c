import { replaceMethods } from "../node/index.ts";
import type { Bug } from "./bug.ts";

export const blockingReadBugs: readonly Bug[] = [
  {
    name: "blocking-read-absent",
    what: "a row counts as absent if the command has given up waiting for it",
    make: () => ({
      engine: (engine) =>
        replaceMethods(engine, {
          getNow(key, keepWaiting) {
            const value = engine.getNow(key, keepWaiting);
            return value === "unread" ? "absent" : value;
          },
        }),
    }),
    profile: "tight",
    foundBySeed: 1n,
  },
];
