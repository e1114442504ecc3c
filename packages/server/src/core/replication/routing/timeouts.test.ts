import { expect, test } from "vitest";
import { type GroupId, groupId, LEADER_WAIT_MS, REQUEST_MS_MAX, TICK_MS } from "../../base/index.ts";
import type { CurrentMap } from "../cluster/index.ts";
import { PAUSED_MS_MAX, Timeouts } from "./timeouts.ts";

const [SLOW, OTHER] = [groupId(1), groupId(2)];
const MAP = { current: { shards: [{ group: SLOW }, { group: OTHER }] } } as unknown as CurrentMap;

class TestTimeouts extends Timeouts {
  #nowMs = 0;

  constructor() {
    super();
    this.pass(TICK_MS);
  }

  pass(ms: number, ...causes: ("busy" | "link")[]): void {
    const fullLinks = { delays: (group: GroupId = SLOW) => causes.includes("link") && group === SLOW };
    for (let left = ms; left > 0; left -= TICK_MS) {
      this.#nowMs += TICK_MS;
      this.tick(this.#nowMs, causes.includes("busy"), MAP, fullLinks);
    }
  }
}

test("a full link pauses only its groups, and time with two causes counts once", () => {
  const timeouts = new TestTimeouts();
  timeouts.pass(4_000, "link");
  timeouts.pass(1_000, "link", "busy");
  const clocks = [SLOW, "any", OTHER, "busy"] as const;
  expect(clocks.map((clock) => timeouts.pausedMs(clock))).toEqual([5_000, 5_000, 1_000, 1_000]);
  timeouts.pass(2 * PAUSED_MS_MAX, "link", "busy");
  expect(timeouts.pausedMs(SLOW)).toBe(PAUSED_MS_MAX);
});

test("a pause counts only for the requests that can have seen it", () => {
  const timeouts = new TestTimeouts();
  timeouts.pass(4_000, "busy");
  timeouts.pass(REQUEST_MS_MAX - 1_000);
  timeouts.pass(500, "busy");
  expect([timeouts.pausedMs(SLOW), timeouts.pausedMs(SLOW, LEADER_WAIT_MS)]).toEqual([4_500, 500]);
  timeouts.pass(2_000);
  expect(timeouts.pausedMs(SLOW)).toBe(500);
  timeouts.pass(REQUEST_MS_MAX);
  expect(timeouts.pausedMs(SLOW)).toBe(0);
});

test("regular short pauses hardly delay the failure of a stuck request", () => {
  const timeouts = new TestTimeouts();
  for (let round = 0; round < 100; round += 1) {
    timeouts.pass(100, "busy");
    timeouts.pass(1_000);
  }
  expect(timeouts.pausedMs(SLOW)).toBe(1_000);
});
