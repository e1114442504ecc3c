/** Each eviction policy keeps the data near `max-data-size`. */
import { expect, test } from "vitest";
import { ask } from "../../packages/sim/src/testing/ask.ts";
import { Scenario } from "../../packages/sim/src/testing/scenario.ts";

const CEILING = 100_000;
const VALUE = "x".repeat(1_000);
/** 110 %, what three nodes have not reported, and the writes in flight. */
const BYTES_MAX = CEILING * (1.1 + 3 / 256) + 2 * 1_100;
const VOLATILE = ["volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"];

function start(policy: string): Scenario {
  const scenario = new Scenario(108n, { shards: 3 });
  expect(ask(scenario, 0, `config set max-data-size ${CEILING} maxmemory-policy ${policy}`)).toBe("OK");
  scenario.runFor(3_500);
  return scenario;
}

const bytesOf = ({ cluster }: Scenario): number => cluster.hosts[0]!.node!.components.dataSize.status.bytes;

/** Tries to write twice the ceiling, and returns the number of refused values. */
function fill(scenario: Scenario, options: string): number {
  let refused = 0;
  for (let key = 0; key < 200; key += 1) {
    const reply = ask(scenario, key % 3, `set cache${key} 1 ex 600`, `set k${key} ${VALUE}${options}`);
    expect(reply).toMatch(/^OK|OOM/);
    if (reply !== "OK") refused += 1;
    expect(bytesOf(scenario)).toBeLessThan(BYTES_MAX);
  }
  return refused;
}

test.each(VOLATILE)("under %s, tiny keys with a TTL do not let the others outgrow the ceiling", (policy) => {
  const scenario = start(policy);
  expect(fill(scenario, "")).toBeGreaterThan(90);
  expect(bytesOf(scenario)).toBeGreaterThan(CEILING);
  // A new evictable key does not end the refusals, but enough of them do.
  ask(scenario, 0, "expire k0 600");
  for (let ms = 0; ms < 100; ms += 5, scenario.runFor(5)) expect(ask(scenario, 0, "set a b")).toContain("OOM");
  for (let key = 1; key < 30; key += 1) ask(scenario, 0, `expire k${key} 600`);
  scenario.runFor(2_000);
  expect(ask(scenario, 0, "set a b")).toBe("OK");
});

test.each([...VOLATILE, "allkeys-lru", "allkeys-lfu", "allkeys-random"])("under %s, a cache gets no OOM", (policy) => {
  const scenario = start(policy);
  for (let key = 0; key < 90; key += 1) ask(scenario, 0, `set job${key} ${VALUE}`);
  expect(fill(scenario, " ex 600")).toBe(0);
});

test("if eviction cannot run, writers get 5 % of a lowered ceiling, wait, and then get OOM", () => {
  const scenario = start("allkeys-lru");
  let canEvict = false;
  for (const { node } of scenario.cluster.hosts) node!.components.eviction.confirmSettings = (done) => done(canEvict);
  for (let key = 0; key < 90; key += 1) ask(scenario, 0, `set k${key} ${VALUE}`);
  ask(scenario, 0, "config set max-data-size 50000");
  scenario.runFor(100);
  for (const key of "abc") expect(ask(scenario, 0, `set ${key} ${VALUE}`)).toBe("OK");
  scenario.runFor(2_000);
  const sinceMs = scenario.world.nowMs;
  expect(ask(scenario, 0, "set d 1")).toContain("OOM");
  expect(scenario.world.nowMs - sinceMs).toBeGreaterThan(7_000);
  canEvict = true;
  scenario.runFor(2_000);
  expect(ask(scenario, 0, "set d 1")).toBe("OK");
});

test.each(["bf.insert sparse capacity 100000000 items one", "setbit sparse 4000000000 1"])(
  "the coldest keys are evicted beside the value of `%s`",
  (command) => {
    const scenario = start("allkeys-lru");
    const keysOf = (tag: string): string[] => Array.from({ length: 35 }, (_, at) => `{${tag}}${at}`);
    // The hash tags a and b are in different shards.
    for (const key of keysOf("a")) ask(scenario, 0, `set ${key} ${VALUE}`);
    scenario.runFor(5_000);
    for (const key of keysOf("b")) ask(scenario, 0, `set ${key} ${VALUE}`);
    scenario.runFor(1_000);
    expect(ask(scenario, 0, command.replace("sparse", "{a}sparse"))).not.toContain("error");
    scenario.runFor(100);
    ask(scenario, 0, `config set max-data-size ${bytesOf(scenario) - 8_000}`);
    scenario.runFor(3_000);
    expect(ask(scenario, 0, ["exists", "{a}sparse", ...keysOf("b")])).toBe("36");
    expect(Number(ask(scenario, 0, ["exists", ...keysOf("a")]))).toBeLessThan(28);
  },
);
