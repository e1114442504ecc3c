import type { ProxyFaults } from "../faults.ts";
import type { SimProxy } from "../sim-proxy.ts";
import { CLOSE_DELAY_MS_MAX, type ImpatientClient } from "./client.ts";
import { addInTransaction, addTo, addUndeclared } from "./requests.ts";

interface Scene {
  readonly client: ImpatientClient;
  readonly key: string;
  readonly proxy: SimProxy;
  readonly faults: ProxyFaults;
}

/** A case that random pipelines rarely reach. The client abandons its writes, and its team then writes to the key. */
export interface Situation {
  readonly what: string;
  play(scene: Scene): void;
}

/** A run that names one of these repeats it, instead of sending random pipelines. */
export const IMPATIENT_SITUATIONS: readonly Situation[] = [
  {
    what: "a close arrives after the overdue job has ended",
    play({ client, key, proxy, faults }) {
      // The reply comes just after the timeout, which leaves time for the other jobs before the close arrives.
      faults.holdReplies(proxy, 250);
      client.sendAndClose([addTo(key), addInTransaction([key]), addTo(key)], 230, CLOSE_DELAY_MS_MAX);
    },
  },
  {
    what: "a script arrives after its client has timed out",
    play({ client, key, faults }) {
      // Only a script's declared key has this prefix, so a plain write on the key can overtake it.
      faults.delayRequestsWith(`${key}:`, 350);
      client.sendAndClose([addUndeclared(key)], 280, 0);
    },
  },
];
