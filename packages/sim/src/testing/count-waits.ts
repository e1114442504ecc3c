import { type ApplicationLoad, FREQUENT_SCRIPTS } from "./application-loads.ts";
import { type Command, type Send, type Steps, ZoneScenario } from "./zone-scenario.ts";

const CALLERS = 6;
const OPERATIONS = 90;
const PAUSE_MS = 2;
const LONG_PAUSE_MS = 25;
/** The measurement begins when no leader has moved for this long. Until then, the callers pause longer. */
const WARM_UP_MS = 320;
/** After this time, the leaders are spread again and the coordinator has forgotten the last load's conflicts. */
const REST_MS = 2_500;

function meanWaits(scenario: ZoneScenario, zones: number, load: ApplicationLoad): number {
  const { world } = scenario;
  const random = world.random.stream(load.name);
  const hasOneShard = scenario.leaderZones.length === 1;
  let fromMs = world.nowMs + (hasOneShard && (zones > 1 || scenario.leaderZones[0] === 0) ? LONG_PAUSE_MS : WARM_UP_MS);
  let { elections } = scenario;
  const length = load.callers === undefined ? CALLERS : zones;
  const connections = Array.from({ length }, (_, at) => scenario.connect(at % zones));
  const times: number[] = [];
  let turn = 0;
  function* caller(): Steps {
    while (times.length < OPERATIONS) {
      // Random pauses keep the callers out of step.
      yield (random.below(100) / 100) *
        (world.nowMs < fromMs - LONG_PAUSE_MS && load.callers !== "one" ? LONG_PAUSE_MS : PAUSE_MS);
      const startMs = world.nowMs;
      yield* load.operation((prefix) => `${prefix}:${random.below(10_000)}`);
      if (scenario.elections !== elections && times.length < OPERATIONS) {
        ({ elections } = scenario);
        fromMs = world.nowMs + WARM_UP_MS;
        times.length = 0;
      }
      if (startMs >= fromMs) times.push(world.nowMs - startMs);
      turn += 1;
    }
  }
  function* background(): Steps {
    while (load.background !== undefined && times.length < OPERATIONS) yield* load.background();
  }
  const inTurn: Send = (commands, done) => connections[turn % length]!(commands, done);
  if (load.callers === "one") scenario.start(inTurn, caller());
  else for (let at = 0; at < CALLERS; at += 1) scenario.start(connections[at % length]!, caller());
  for (let zone = 0; zone < zones; zone += 1) scenario.start(scenario.connect(zone), background());
  scenario.waitUntil(load.name, () => times.length >= OPERATIONS);
  scenario.runFor(hasOneShard ? LONG_PAUSE_MS : REST_MS);
  return times.reduce((sum, ms) => sum + ms) / times.length;
}

/** Runs the loads one after the other, and returns the mean number of waits of each. */
export function countWaits(shards: number, zones: number, loads: readonly ApplicationLoad[]): string[] {
  const scenario = new ZoneScenario(shards);
  const runs = FREQUENT_SCRIPTS.flatMap((script) =>
    Array.from({ length: 100 }, (): Command => ["eval", script, "1", "key"]),
  );
  for (let zone = 0; zone < zones; zone += 1) scenario.connect(zone)(runs, () => {});
  scenario.runFor(REST_MS);
  return loads.map((load) => meanWaits(scenario, zones, load).toFixed(1));
}
