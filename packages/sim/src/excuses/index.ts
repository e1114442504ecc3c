/**
 * The one place that decides whether an error, a disconnect, an aborted EXEC, a lost write or a lost order is allowed.
 * `table.ts` lists each excuse with the evidence that it needs, and `judge` looks for that in a `FaultRecord`.
 *
 * Invariants
 * - No client or checker has a list of excused errors of its own.
 * - The functions are pure and take plain data, so a test of real processes can use them too.
 * - Evidence counts only at the time and place of the incident.
 *
 * This folder records nothing. `referee/` does that for a simulation, and passes its incidents to `judge`.
 */
export { isHiddenByProxy, judge, needsExcuse, outcomeOf, type Verdict } from "./excuse.ts";
export type { Circumstances, Incident } from "./incident.ts";
export type { Exposure } from "./table.ts";
