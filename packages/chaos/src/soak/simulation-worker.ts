// A worker process, which runs the simulations that the soak sends, one at a time.

import { checkBug, checkRegression, checkSeed } from "@sherd/sim/verdicts";
import type { Task } from "./round.ts";

process.on("message", ({ kind, name }: Task) => {
  if (kind === "seed") process.send?.(checkSeed(Number(name)));
  else process.send?.(kind === "bug" ? checkBug(name) : checkRegression(name));
});
process.on("disconnect", () => process.exit(0));
