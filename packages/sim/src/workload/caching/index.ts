/**
 * The clients of keyspace notifications and client-side caching. Writers increment counters that are in use for about a
 * second and never again, so an invalidation that is missing is not made up for by a later write.
 */

import type { SimHost } from "../../node/index.ts";
import type { World } from "../../world/index.ts";
import type { Recorder } from "../recorder.ts";
import { CachingClient } from "./caching-client.ts";
import { Counters, CounterWriter } from "./counters.ts";
import { EventListener } from "./event-listener.ts";

export { areEventsPromised, MISSES_NO_EVENT } from "./event-promise.ts";
export { EventListener };

export type CounterClient = CounterWriter | CachingClient | EventListener;

/** No client of the run may send FLUSHALL. */
export function counterClients(
  world: World,
  hosts: readonly SimHost[],
  recorder: Recorder,
  isFaultFree: boolean,
): CounterClient[] {
  const counters = new Counters(world, hosts);
  return [
    ...["u1", "u2"].map((name) => new CounterWriter(name, counters, recorder)),
    ...(["default", "bcast"] as const).map((mode) => new CachingClient(mode, true, counters)),
    new CachingClient("optin", false, counters),
    new CachingClient(world.random.stream("caching mode").pick(["default", "bcast"] as const), false, counters),
    new EventListener(counters, isFaultFree),
  ];
}
