import { encodeCommand } from "@sherd/client";
import type { AttackContext, Tally } from "../attack.ts";
import { RawSocket } from "../raw-socket.ts";

/** Transient errors of a shard that has lost its leader, possibly because of the previous attack. */
const TRANSIENT_ERRORS = /^-(CLUSTERDOWN|INDETERMINATE|TRYAGAIN)/;
const LEADER_WAIT_MS_MAX = 30_000;

/** Stores a value that an attack will read. */
export async function put({ target }: AttackContext, key: string, value: Uint8Array, tally: Tally): Promise<void> {
  const untilMs = performance.now() + LEADER_WAIT_MS_MAX;
  for (;;) {
    const socket = await RawSocket.dial(target.host, target.respPort);
    await socket.finish(encodeCommand(["SET", key, value]));
    if (socket.line === "+OK") return;
    if (!TRANSIENT_ERRORS.test(socket.line) || performance.now() > untilMs) break;
  }
  tally.fail("a value was NOT STORED");
}
