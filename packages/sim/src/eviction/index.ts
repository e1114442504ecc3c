/** The profile `eviction`. Clients write more than `max-data-size` during the faults, and every eviction is checked. */
export { EVICTION, playEviction } from "./run.ts";
