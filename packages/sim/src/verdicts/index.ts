/** Runs a seed, a regression run or a deliberate bug and gives its verdict, for the soak and the long suite `bugs`. */
export { SeedCache } from "../seeds/index.ts";
export { V8_FLAGS } from "../v8-flags.ts";
export { EXPECTED_PROBES } from "./probes.ts";
export {
  BUG_NAMES,
  checkBug,
  checkRegression,
  checkSeed,
  commandOfSeed,
  REGRESSION_NAMES,
  type Verdict,
} from "./verdicts.ts";
