import type { EventLog } from "../../core/service/event-log/index.ts";
import { VERSION } from "../version.ts";

/** The text has no counter, so that the starts of a crash loop are merged. */
export function recordStart(log: EventLog, name: string, bootCounter: number): void {
  const [started] = log.latest(1, "node-started");
  const [stopped] = log.latest(1, "node-stopped");
  const wasKilled = started !== undefined && started.sequence > (stopped?.sequence ?? 0);
  const what = wasKilled ? "has restarted after a crash, a kill or a power loss" : "has started";
  log.record({ kind: "node-started", text: `${name} ${what} (sherd ${VERSION})` }, { boot: bootCounter });
}

export function recordStop(log: EventLog, name: string): void {
  log.record({ kind: "node-stopped", text: `${name} is shutting down` });
}
