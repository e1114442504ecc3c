/**
 * Runs in which the wall clocks are either right or far off. The true time is therefore known, and clients can check
 * when each key expires, which the other profiles cannot.
 */
export { playWrongClocks, WRONG_CLOCKS } from "./run.ts";
