import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";

const lastChunksUnwritten: Sabotage = {
  engine: (engine) =>
    replaceMethods(engine, {
      ingest(prefix) {
        const rows = engine.ingest(prefix);
        return { ...rows, write: (asTable, done) => (asTable ? rows : engine.ingest(prefix)).write(asTable, done) };
      },
    }),
};

export const ingestionBugs: readonly Bug[] = [
  {
    name: "last-chunks-unwritten",
    what: "a snapshot is installed without the chunks that do not fill a table",
    make: () => lastChunksUnwritten,
    profile: "tight",
    breaks: "the comparison finds equal replicas",
  },
];
