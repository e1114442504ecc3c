/** Runs a seed or a deliberate bug and says whether it passed, for the soak and the long suite `bugs`. */
export { V8_FLAGS } from "../v8-flags.ts";
export { BUG_NAMES, checkBug, checkSeed, commandOfSeed, type Verdict } from "./verdicts.ts";
