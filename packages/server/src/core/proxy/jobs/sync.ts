import type { Task } from "../client/index.ts";
import type { Command, Link } from "../wire/index.ts";
import { BATCH_COMMANDS_MAX, deliver, gather } from "./batch.ts";
import type { Caller } from "./caller.ts";

/**
 * SYNC is answered with an RDB file, which is not RESP and cannot be resumed. From then on, the proxy only passes bytes
 * on, and the client is closed with its connection to the node.
 */
export function* runSync(caller: Caller, sync: Command): Task {
  const { upstream, input } = caller;
  if (!(yield* upstream.connect())) return deliver(caller, sync, upstream.pause.expire());
  const link = upstream.link as Link;
  link.isRaw = true;
  link.add(sync.bytes);
  for (; !link.isClosed && caller.ending === undefined; yield caller.awaitInput()) {
    // The size of the commands stays counted, so a client that sends without end is disconnected.
    while (input.peek() !== undefined)
      for (const { bytes } of gather(caller, [], BATCH_COMMANDS_MAX, () => true)) link.add(bytes);
    link.flush();
  }
  caller.close();
}
