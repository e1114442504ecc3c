/**
 * The record of what was wrong in a run, when and where. A check that excuses an error or a wait asks it for the cause.
 *
 * Invariants
 * - `FaultRecord` is plain data, so a test of real processes can fill one too.
 * - A simulation fills it by sampling the state of hosts, links and replicas. No fault records itself.
 * - The server cannot excuse itself: a symptom counts only while an injected cause explains it (`KINDS`).
 * - Sampling and queries change nothing in a run: they schedule no event and draw no random number.
 */
export { type CauseKind, failsItsPlace, KINDS } from "./kinds.ts";
export { Observer, type Source } from "./observer.ts";
export type { Place } from "./place.ts";
export { type Cause, describeCause, FaultRecord, type Period } from "./record.ts";
export { indexProgressOf, replicaSource } from "./replica-source.ts";
export { hostSource, networkSource, votersSource } from "./sources.ts";
