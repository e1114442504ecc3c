import { expect, test } from "vitest";
import { runSeed } from "../run.ts";
import { LANES } from "./lane-hazards.ts";

test("clients on lanes keep their rights, their database and their order", () => {
  expect(runSeed({ seed: 1n, steps: 0, profile: LANES }).violation).toBeUndefined();
});
