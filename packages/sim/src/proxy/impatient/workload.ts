import { checkAbandonedWrites, type KeyHistory } from "../../checkers/index.ts";
import type { Seen } from "../../checkers/model/index.ts";
import type { Stage, Workload } from "../../stage.ts";
import { type Outcome, Requester } from "../../workload/index.ts";
import { Violation } from "../../world/index.ts";
import type { ProxyFaults } from "../faults.ts";
import type { SimProxy } from "../sim-proxy.ts";
import { CLOSE_DELAY_MS_MAX } from "./client.ts";
import { isStack, SEPARATOR } from "./requests.ts";
import type { Situation } from "./situations.ts";
import { Team } from "./team.ts";

/** The load as the only workload, and beside others, which neither list nor swap database 6. */
const ALONE = { teams: 4, thinkMsMax: 300, database: 0 } as const;
const BESIDE = { teams: 2, thinkMsMax: 800, database: 6 } as const;
/** As the only workload, it lasts this long per step. */
const MS_PER_STEP = 8;
const LIVENESS_MS = 30_000;
const POLL_MS = 50;

function namesIn(value: Seen): readonly string[] {
  if (value instanceof Error) throw new Violation("only expected errors are returned", value.message);
  if (typeof value === "string") return value.split(SEPARATOR).slice(0, -1);
  return Array.isArray(value) ? value.map(String) : [];
}

/** Clients of the proxies that do not wait long. The final value of each key shows the order of its writes. */
export class ImpatientWorkload implements Workload {
  readonly favouriteSlot = undefined;
  readonly #stage: Stage;
  readonly #load: typeof ALONE | typeof BESIDE;
  readonly #teams: readonly Team[];
  readonly #faults: ProxyFaults;
  readonly #situation: Situation | undefined;

  constructor(stage: Stage, proxies: readonly SimProxy[], faults: ProxyFaults, situation: Situation | undefined) {
    this.#faults = faults;
    this.#situation = situation;
    this.#stage = stage;
    this.#load = stage.profile.commands || stage.profile.search !== undefined ? BESIDE : ALONE;
    const { teams, database } = this.#load;
    this.#teams = Array.from(
      { length: teams },
      (_, at) => new Team(`t${at + 1}`, proxies[at % proxies.length] as SimProxy, database),
    );
  }

  get hasDoneEnough(): boolean {
    return this.#load === BESIDE || this.#stage.world.nowMs >= this.#stage.steps * MS_PER_STEP;
  }

  start(): void {
    for (const team of this.#teams)
      if (this.#situation === undefined) team.start(this.#load.thinkMsMax);
      else team.repeat(this.#situation, this.#faults);
  }

  stop(): void {
    for (const team of this.#teams) team.stop();
  }

  finish(): void {
    const { world, referee } = this.#stage;
    const isIdle = (): boolean => this.#teams.every((team) => team.isIdle);
    world.runFor(LIVENESS_MS, isIdle);
    if (!isIdle()) throw new Violation("every request gets a reply", "a client of a proxy still waits for its write");
    // Until its close has arrived, the proxy takes a client that has left for one that still waits.
    world.runFor(CLOSE_DELAY_MS_MAX);
    for (const { proxy, writesByKey } of this.#teams) {
      const values = this.#read([...writesByKey.keys()]);
      for (const [at, [key, writes]] of [...writesByKey].entries()) {
        const names = namesIn(values[at] as Seen);
        const judge: KeyHistory["judge"] = (anomaly, since, until) =>
          referee.verdictOn({ anomaly, key, proxy: proxy.name, fromMs: world.msOf(since), untilMs: world.msOf(until) });
        checkAbandonedWrites({ key, writes, names, judge });
        for (const { name } of writes.filter(({ abandoned, isPop }) => abandoned !== undefined && !isPop))
          world.coverage.count(`impatient client: abandoned write ${names.includes(name) ? "present" : "absent"}`);
      }
    }
  }

  #read(keys: readonly string[]): readonly Seen[] {
    const { world, intactHosts } = this.#stage;
    const dependencies = { world, hosts: intactHosts(), isLimited: false };
    const requester = new Requester(dependencies, world.random.stream("impatient reads"), this.#load.database);
    const requests = keys.map((key) => [isStack(key) ? ["lrange", key, "0", "-1"] : ["get", key]]);
    let values: Seen[] = [];
    const isRead = (): boolean => values.length === keys.length;
    const onOutcomes = (outcomes: readonly Outcome[]): void => {
      values = outcomes.flatMap((outcome) => (typeof outcome === "object" ? [outcome.reply] : []));
      if (!isRead()) world.after(POLL_MS, () => requester.send(requests, onOutcomes));
    };
    requester.send(requests, onOutcomes);
    world.runFor(LIVENESS_MS, isRead);
    if (!isRead()) throw new Violation("the cluster recovers after the faults", `${keys.join(" ")} cannot be read`);
    requester.close();
    return values;
  }

  check(): void {}
}
