import { setTimeout as sleep } from "node:timers/promises";
import type { Caller } from "../clients/index.ts";
import { BACK_OFF_MS } from "../limits.ts";
import { argsOf, recordReply } from "./commands.ts";
import type { Recorder } from "./recorder.ts";

/** The number of concurrent reads per client. */
const READS_PER_CALLER = 8;

/**
 * Reads every key that was used, through any of the callers. Each GET is retried until it succeeds or `stop` aborts.
 */
export async function readKeys(recorder: Recorder, callers: readonly Caller[], stop: AbortSignal): Promise<void> {
  const keys = [...recorder.keys].flatMap((history) =>
    [...new Set(recorder.of(history).flatMap((operation) => operation.keys))].map((key) => ({ history, key })),
  );
  const readers = Array.from({ length: callers.length * READS_PER_CALLER }, async (_, at) => {
    const caller = callers[at % callers.length] as Caller;
    for (let key = keys.pop(); key !== undefined && !stop.aborted; key = keys.pop()) {
      await readKey(recorder, caller, key.history, key.key, stop);
    }
  });
  await Promise.all(readers);
}

async function readKey(
  recorder: Recorder,
  caller: Caller,
  history: string,
  key: string,
  stop: AbortSignal,
): Promise<void> {
  while (!stop.aborted) {
    const operation = recorder.begin("final", history, { kind: "get", keys: [key] });
    const result = await caller.call(key, argsOf(operation));
    if (result.outcome === "done") {
      recordReply(recorder, operation, result.value);
      recorder.end(operation, "done");
      return;
    }
    recorder.end(operation, result.outcome, `${caller.kind} ${result.why}`);
    recorder.noteFailure(result, operation.beganMs);
    await sleep(BACK_OFF_MS);
  }
}
