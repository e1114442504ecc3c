// A worker process, which runs the simulations that the soak sends, one at a time.

import { checkBug, checkSeed } from "@sherd/sim/verdicts";
import type { Task } from "./round.ts";

process.on("message", ({ kind, name }: Task) => {
  process.send?.(kind === "bug" ? checkBug(name) : checkSeed(Number(name)));
});
process.on("disconnect", () => process.exit(0));
