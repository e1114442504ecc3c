// A worker process, which runs the simulations that the soak sends, one at a time.

import { checkBug, checkRegression, checkSeed } from "@sherd/sim/verdicts";
import type { Attempt, Task } from "./round.ts";

process.on("message", ({ kind, name, firstSeed }: Task & Pick<Attempt, "firstSeed">) => {
  if (kind === "seed") process.send?.(checkSeed(Number(name)));
  else process.send?.(kind === "bug" ? checkBug(name, firstSeed) : checkRegression(name, firstSeed));
});
process.on("disconnect", () => process.exit(0));
