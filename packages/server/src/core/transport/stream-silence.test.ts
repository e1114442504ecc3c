import { expect, test } from "vitest";
import { TICK_MS } from "../base/index.ts";
import type { Connection, Env } from "../env/index.ts";
import type { NodeInfo } from "../replication/cluster/index.ts";
import { PEER_SILENCE_MS } from "./limits.ts";
import { PeerStream, type StreamOwner } from "./stream.ts";

/** Returns when a stream that receives nothing times out. Each write applies backpressure for `drainTicks` ticks. */
function silentAtMs(writeEveryTicks: number, drainTicks: number): number | undefined {
  const owner: Partial<StreamOwner> = { onDrain: () => {} };
  const connection: Partial<Connection> = { write: () => false };
  const stream = new PeerStream({} as Env, owner as StreamOwner, 0, undefined);
  stream.attach(connection as Connection);
  stream.accept({} as NodeInfo);
  let drainTick = 0;
  for (let tick = 0; tick * TICK_MS < 3 * PEER_SILENCE_MS; tick += 1) {
    if (stream.checkTimeouts(tick * TICK_MS) === "silent") return tick * TICK_MS;
    if (stream.hasBackpressure && tick === drainTick) stream.onDrain();
    if (tick % writeEveryTicks !== 0) continue;
    stream.writeFrame(new Uint8Array(1));
    drainTick = tick + drainTicks;
    if (drainTicks === 0) stream.onDrain();
  }
  return undefined;
}

test.each([0, 1])("writes that drain after %i ticks, as with TLS, do not hide a silent peer", (drainTicks) => {
  expect(silentAtMs(2, drainTicks)).toBe(PEER_SILENCE_MS + TICK_MS);
});

test.each([1, 40])("a peer that takes a frame from a full connection every %i ticks is not silent", (ticks) => {
  expect(silentAtMs(ticks, ticks)).toBeUndefined();
});
