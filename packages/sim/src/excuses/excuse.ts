import { type Cause, describeCause, type FaultRecord, failsItsPlace } from "../evidence/index.ts";
import type { Incident } from "./incident.ts";
import { describeNeed, evidenceFor } from "./needs.ts";
import { EXCUSES, type Exposure, type Outcome, type Row } from "./table.ts";

/** A violation lists this many of the latest failures. */
const FAILURES_SHOWN_MAX = 6;
/** A refused EXEC gives the actual error after these words, without the code if that is ERR. */
const DISCARDED = /^EXECABORT Transaction discarded because of: (?:(?=[A-Z]+ )|())/;

const ROWS = Object.entries(EXCUSES);

export type Verdict =
  | { readonly isAllowed: true; readonly excuse: string; readonly outcome: Outcome; readonly evidence: Cause }
  /** `detail` describes the incident and the missing evidence, for a `Violation`. */
  | { readonly isAllowed: false; readonly detail: string };

function rowsFor(error: string): [string, Row][] {
  const text = error.replace(DISCARDED, (_, lacksCode?: string) => (lacksCode === undefined ? "" : "ERR "));
  return ROWS.filter(([, { matches }]) => matches instanceof RegExp && matches.test(text));
}

/** Decides whether an incident is allowed, from what the record has for its time and place. */
export function judge(incident: Incident, record: FaultRecord): Verdict {
  const clientOf = incident.proxy === undefined ? "node" : "proxy";
  const matching =
    "error" in incident ? rowsFor(incident.error) : ROWS.filter(([, { matches }]) => matches === incident.anomaly);
  const rows = matching.filter(([, row]) => (row.clientOf ?? clientOf) === clientOf && row.when?.(incident) !== false);
  for (const [excuse, { needs, outcome, groups = incident.groups }] of rows) {
    for (const need of needs) {
      const evidence = evidenceFor(need, { ...incident, groups }, record);
      if (evidence !== undefined) return { isAllowed: true, excuse, outcome, evidence };
    }
  }
  const missing = rows.map(([excuse, { needs }]) => `"${excuse}" needs ${needs.map(describeNeed).join("; or ")}.`);
  const lines = [describeIncident(incident), ...(rows.length > 0 ? missing : ["No evidence can excuse that."])];
  return { isAllowed: false, detail: [...lines, describeFailures(incident.untilMs, record)].join("\n") };
}

function describeIncident(incident: Incident): string {
  const { command = "a request", proxy, host = "any node", groups, key, fromMs, untilMs } = incident;
  const what = "error" in incident ? incident.error : incident.anomaly;
  const about = `${key === undefined ? "" : ` on ${key}`} at ${proxy ?? host}`;
  const needed = groups === undefined ? "all groups" : `the groups [${groups.join()}]`;
  return `${what}\nThat befell ${command}${about}, for ${needed}, from ${Math.round(fromMs)} to ${Math.round(untilMs)} ms.`;
}

function describeFailures(untilMs: number, record: FaultRecord): string {
  const latest = record
    .during({ fromMs: Number.NEGATIVE_INFINITY, untilMs })
    .filter(({ kind }) => failsItsPlace(kind))
    .toSorted((left, right) => Math.min(left.untilMs, untilMs) - Math.min(right.untilMs, untilMs))
    .slice(-FAILURES_SHOWN_MAX);
  return latest.length === 0 ? "Nothing had failed." : `The latest failures: ${latest.map(describeCause).join(", ")}.`;
}

/** Whether the error is in the table. Any other one is a result of its command, or is never allowed. */
export const needsExcuse = (error: string): boolean => rowsFor(error).length > 0;

/** Whether the error reports an unknown outcome, asks for a retry, or belongs to a proxy's own sessions. */
export const isHiddenByProxy = (error: string): boolean =>
  rowsFor(error).some(([, { clientOf }]) => clientOf === "node");

/**
 * Returns what an error means for a request with these exposures, or undefined if such a request must never get it. This
 * looks at no evidence, so the client's connection must pass the error to `judge`.
 */
export const outcomeOf = (error: string, exposures: readonly Exposure[]): Outcome | undefined =>
  rowsFor(error).find(([, { exposure }]) => exposures.includes(exposure))?.[1].outcome;
