/** Clients write more than `max-data-size` during the faults, and every eviction is checked. */
export { EvictionWorkload } from "./workload.ts";
