import { replaceMethods } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { SORTED_SETS } from "./command-names.ts";

export const blockingReadBugs: readonly Bug[] = [
  {
    name: "blocking-read-absent",
    what: "a blocking read finds no row that has left memory",
    make: () => ({ engine: (engine) => replaceMethods(engine, { getNow: () => "absent" }) }),
    commandNames: SORTED_SETS,
    profile: "tight",
    breaks: { assertion: "every referenced page exists" },
  },
];
