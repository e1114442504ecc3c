import { setTimeout as sleep } from "node:timers/promises";
import { RespError, type RespValue } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import { sentence } from "../../remote/types.ts";
import { outageOf } from "../data/index.ts";

/** After this many failed requests for one chunk, the node counts as down, and the copy begins again elsewhere. */
const FAILURES_MAX = 4;
const RETRY_DELAY_MS = 500;

/** Yields the chunks of a node's snapshot. A broken connection or a late reply does not discard what has been copied. */
export async function* readChunks(
  ask: (number: number) => Promise<RespValue>,
  subject: string,
  signal?: AbortSignal,
): AsyncGenerator<Uint8Array> {
  for (let [number, failures] = [0, 0]; ; ) {
    signal?.throwIfAborted();
    const reply = await ask(number);
    if (reply === null) return;
    if (!(reply instanceof RespError)) {
      yield reply as Uint8Array;
      [number, failures] = [number + 1, 0];
      continue;
    }
    failures += 1;
    if (outageOf(reply) === undefined || failures === FAILURES_MAX) {
      const detail = `The snapshot of ${subject} is lost: ${sentence(reply.message)}`;
      throw new SherdError("SHERD_SNAPSHOT_LOST", detail, { advice: "If this repeats, read that node's log." });
    }
    await sleep(RETRY_DELAY_MS);
  }
}
