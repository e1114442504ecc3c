import { type Cause, describeCause, type FaultRecord } from "@sherd/sim/evidence";
import { type Incident, judge, type Verdict } from "@sherd/sim/excuses";
import { Violation } from "@sherd/sim/world";
import { WAIT_MS_MAX } from "../limits.ts";

/** The record learns of a stall, an exit or an election only afterwards, so an incident waits this long for its verdict. */
const SETTLE_MS = 10_000;

/** An incident of a real client. */
export type Sighting = Incident & {
  /** One cause explains at most this many incidents of this kind. */
  readonly perCauseMax?: number;
};

/** Passes the incidents of the clients to `judge`, once the record is complete for their time. */
export class Referee {
  /** The number of allowed incidents, by their excuse. */
  readonly excused: Map<string, number> = new Map();
  readonly #record: FaultRecord;
  readonly #hosts: readonly string[];
  readonly #onViolation: (violation: Violation) => void;
  /** It holds the incidents of `SETTLE_MS`. Clients pause after an error, which limits their number. */
  #pending: Sighting[] = [];
  readonly #explained: WeakMap<Cause, Map<string, number>> = new WeakMap();
  /** The workloads have only a few scripts. */
  readonly #loadedScripts: Set<string> = new Set();

  constructor(record: FaultRecord, hosts: readonly string[], onViolation: (violation: Violation) => void) {
    this.#record = record;
    this.#hosts = hosts;
    this.#onViolation = onViolation;
  }

  note(sighting: Sighting): void {
    // The cluster has broken no promise if a client gives up sooner.
    const isImpatient = "anomaly" in sighting && sighting.anomaly === "timeout";
    if (!isImpatient || sighting.untilMs - sighting.fromMs >= WAIT_MS_MAX) this.#pending.push(sighting);
  }

  onScriptCalled(sha: string, nowMs: number): void {
    if (!this.#loadedScripts.has(sha)) this.#record.add("script not loaded", { key: sha }, nowMs);
  }

  onScriptLoaded(sha: string, nowMs: number): void {
    this.#loadedScripts.add(sha);
    this.#record.end("script not loaded", { key: sha }, nowMs);
  }

  /** Judges the incidents that are old enough at this time. Without a time, it judges all. */
  settle(nowMs: number = Number.POSITIVE_INFINITY): void {
    const isDue = ({ untilMs }: Sighting): boolean => untilMs + SETTLE_MS <= nowMs;
    const due = this.#pending.filter(isDue);
    this.#pending = this.#pending.filter((sighting) => !isDue(sighting));
    for (const sighting of due) {
      const verdict = this.#verdictOf(sighting);
      if (verdict.isAllowed) this.#count(sighting, verdict.excuse, verdict.evidence);
      else this.#onViolation(new Violation("every error has a cause", verdict.detail));
    }
  }

  /** A cluster client does not say which nodes it has tried, so the failure of any of them counts. */
  #verdictOf(sighting: Sighting): Verdict {
    const verdict = judge(sighting, this.#record);
    if (verdict.isAllowed || (sighting.host ?? sighting.proxy) !== undefined) return verdict;
    const verdicts = this.#hosts.map((host) => judge({ ...sighting, host }, this.#record));
    return verdicts.find(({ isAllowed }) => isAllowed) ?? verdict;
  }

  #count({ perCauseMax }: Sighting, excuse: string, cause: Cause): void {
    this.excused.set(excuse, (this.excused.get(excuse) ?? 0) + 1);
    if (perCauseMax === undefined) return;
    const counts = this.#explained.get(cause) ?? new Map<string, number>();
    const count = (counts.get(excuse) ?? 0) + 1;
    this.#explained.set(cause, counts.set(excuse, count));
    if (count !== perCauseMax + 1) return;
    const detail = `"${excuse}" occurred more than ${perCauseMax} times because of ${describeCause(cause)}.`;
    this.#onViolation(new Violation("a fault has a bounded effect", detail));
  }
}
