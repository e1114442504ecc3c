/** Counts how long the callers that share a connection wait. A sync takes 1 ms, and computing takes no time. */

import { Gathering } from "sherd/core/proxy/client";
import { afterAll, beforeAll, expect, test } from "vitest";
import { patched } from "../bugs/cross-shard-bugs.ts";
import { reliableNetwork } from "../network/index.ts";
import { LaneScenario } from "../testing/lane-scenario.ts";
import { type Line, ProxiedSite, type TestClient } from "../testing/proxy-scenario.ts";
import { ZONE_SETUP, ZONE_TIMING } from "../testing/zone-scenario.ts";

/** The time that an application needs for each reply. */
const REPLY_MS = 0.02;
const WARM_UP_REQUESTS = 60;
const REQUESTS = 160;

let site: ProxiedSite;
let restoreTiming: () => void;
beforeAll(() => {
  restoreTiming = ZONE_TIMING.patch!();
  site = new ProxiedSite(1, {}, undefined, {}, { ...ZONE_SETUP, network: reliableNetwork(0.1, 0.1) });
});
afterAll(() => restoreTiming());

type Send = (lines: Line[], done: () => void) => void;

/** Returns a function that sends a request, and calls `done` once the application has handled its last reply. */
function share(client: TestClient): Send {
  const waiting: ((() => void) | undefined)[] = [];
  const write = client.write.bind(client);
  client.write = (bytes) => {
    write(bytes);
    for (const [at, reply] of client.replies.splice(0).entries()) {
      expect(reply).not.toMatch(/^-/);
      const done = waiting.shift();
      if (done !== undefined) site.world.after((at + 1) * REPLY_MS, done);
    }
    return true;
  };
  return (lines, done) => {
    waiting.push(...lines.slice(1).map(() => undefined), done);
    client.send(...lines);
  };
}

interface Load {
  readonly connections: number;
  readonly callers: number;
  /** The longest pause of a caller between a reply and its next request. */
  readonly pauseMsMax?: number;
  /** All callers begin with the same request. */
  readonly isInStep?: boolean;
  readonly request: (turn: number) => Line[];
}

/** Returns the mean latency of a request. */
function latencyOf(run: LaneScenario, { connections, callers, pauseMsMax = 0, isInStep, request }: Load): number {
  const { world } = site;
  const random = world.random.stream("callers");
  const sends = Array.from({ length: connections }, () => share(run.connect()));
  const times: number[] = [];
  let active = callers;
  const call = (send: Send, turn: number): void => {
    const startMs = world.nowMs;
    send(request(turn), () => {
      if (times.push(world.nowMs - startMs) >= WARM_UP_REQUESTS + REQUESTS) active -= 1;
      else world.after((pauseMsMax * random.below(100)) / 100, () => call(send, turn + 1));
    });
  };
  for (let at = 0; at < callers; at += 1)
    world.after(3 * at * REPLY_MS, () => call(sends[at % connections]!, isInStep ? 0 : at));
  site.waitUntil("all replies", () => active === 0);
  return times.slice(WARM_UP_REQUESTS, WARM_UP_REQUESTS + REQUESTS).reduce((sum, ms) => sum + ms) / REQUESTS;
}

/** Returns the latency as a share of that without gathering. */
function relativeLatencyOf(load: Load): number {
  const run = new LaneScenario(site);
  run.routed();
  const gathered = latencyOf(run, load);
  const restore = patched(Gathering, () => ({ holdsJob: () => false })).patch!();
  try {
    return gathered / latencyOf(run, load);
  } finally {
    restore();
  }
}

const session = (turn: number): Line[] => [turn % 2 === 0 ? "GET session" : "SET session 1"];
const mixed = (turn: number): Line[] => (turn % 3 === 0 ? ["MULTI", "INCR a", "INCR b", "EXEC"] : ["INCR c"]);

// Sessions gain less than writes, because some of their GETs need no round even without gathering.
test.each<[string, Load, number]>([
  ["writes and transactions on two connections", { connections: 2, callers: 12, request: mixed }, 0.7],
  ["sessions on four connections", { connections: 4, callers: 16, request: session }, 0.9],
  ["sessions whose rounds are all large", { connections: 1, callers: 32, isInStep: true, request: session }, 0.9],
])("%s wait for one round rather than two", (_name, load, shareMax) => {
  expect(relativeLatencyOf(load)).toBeLessThan(shareMax);
});

test("requests that do not follow replies are hardly delayed", () => {
  expect(relativeLatencyOf({ connections: 1, callers: 32, pauseMsMax: 30, request: mixed })).toBeLessThan(1.05);
});

test("a lone caller is not delayed, although its pipelines vary", () => {
  const request = (turn: number): Line[] => Array.from({ length: 1 + (turn % 5) }, () => "INCR c");
  expect(relativeLatencyOf({ connections: 1, callers: 1, request })).toBeLessThan(1.01);
});
