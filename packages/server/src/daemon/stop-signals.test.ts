import { EventEmitter } from "node:events";
import { expect, test } from "vitest";
import { SAME_SIGNAL_MS } from "./limits.ts";
import { onStopSignals } from "./stop-signals.ts";

test("a Ctrl-C that is delivered three times stops once, and a later one exits immediately", () => {
  const source = new EventEmitter();
  const onMessage: string[] = [];
  let nowMs = 0;
  onStopSignals(
    source,
    ["SIGINT", "SIGTERM"],
    (signal) => onMessage.push(`stop ${signal}`),
    (signal) => onMessage.push(`now ${signal}`),
    () => nowMs,
  );
  for (nowMs of [1_000, 1_002, 1_000 + SAME_SIGNAL_MS - 1]) source.emit("SIGINT", "SIGINT");
  expect(onMessage).toEqual(["stop SIGINT"]);
  nowMs = 1_000 + SAME_SIGNAL_MS;
  source.emit("SIGTERM", "SIGTERM");
  expect(onMessage).toEqual(["stop SIGINT", "now SIGTERM"]);
});
