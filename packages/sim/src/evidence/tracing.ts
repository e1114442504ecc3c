import { KINDS, type Symptom } from "./kinds.ts";
import type { Cause, Period } from "./record.ts";

/** Returns the periods of a symptom that these injected causes explain, in order and without overlaps. */
export function explainedPeriods(seen: Cause, { at, onsetMs, lastsMs }: Symptom, causes: readonly Cause[]): Period[] {
  const explained = causes
    .filter(({ place: { host } }) => at === "any host" || host === undefined || host === seen.place.host)
    .filter(({ fromMs, untilMs }) => fromMs <= seen.untilMs && seen.fromMs <= untilMs + onsetMs)
    .map((cause) => {
      const fromMs = Math.max(seen.fromMs, cause.fromMs);
      const endedMs = KINDS[cause.kind].origin === "setting" ? fromMs : cause.untilMs;
      return { fromMs, untilMs: Math.min(seen.untilMs, endedMs + lastsMs) };
    })
    .sort((one, other) => one.fromMs - other.fromMs);
  const joined: typeof explained = [];
  for (const period of explained) {
    const last = joined.at(-1);
    if (last === undefined || last.untilMs < period.fromMs) joined.push(period);
    else last.untilMs = Math.max(last.untilMs, period.untilMs);
  }
  return joined;
}
