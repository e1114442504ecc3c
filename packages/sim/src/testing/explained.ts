import { type FaultRecord, KINDS } from "../evidence/index.ts";

/**
 * Adds a cause to a record. A symptom also gets an injected cause that excuses nothing by itself: one that does not fail
 * its place, or else one on a host that nothing needs.
 */
export function addExplained(record: FaultRecord, ...cause: Parameters<FaultRecord["add"]>): void {
  const [kind, place, ...period] = cause;
  record.add(...cause);
  const row = KINDS[kind];
  if (row.origin !== "symptom") return;
  if (row.at === "any host") record.add(row.causes[0], { host: "unused" }, ...period);
  else {
    const harmless = row.causes.find((one) => !KINDS[one].failsItsPlace) ?? row.causes[0];
    record.add(harmless, place, ...period);
  }
}
