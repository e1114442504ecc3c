import type { Argv } from "../checkers/model/index.ts";
import { multi, type Program, send, type WorkloadOptions } from "../transactions/index.ts";
import type { World } from "../world/index.ts";
import { TAGS, TTL_SECONDS } from "./cache.ts";

const VALUE = "x".repeat(400);
/** No request of a filler adds more logical bytes. */
export const FILLER_REQUEST_BYTES = 500;

/** A client that only adds keys. Each request also adds a tiny key with a TTL, so there is always something to evict. */
export class Filler {
  readonly database = 7;
  /** The bytes of the values that it has sent. */
  sentBytes = 0;
  isRefused = false;
  readonly #options: WorkloadOptions;

  constructor(world: World) {
    this.#options = {
      moment: () => world.moment(),
      count: (what) => world.coverage.count(what),
      exposures: ["faults", "ceiling"],
    };
  }

  *next(): Program {
    const name = `${TAGS[(this.sentBytes / VALUE.length) % TAGS.length]}${this.sentBytes}`;
    const commands: Argv[] = [
      ["set", `${name}t`, "1", "ex", TTL_SECONDS],
      ["set", name, VALUE],
    ];
    this.sentBytes += VALUE.length;
    const [result] = yield* send(this.#options, [multi(commands)]);
    this.isRefused ||= result?.outcome === "refused" && result.error === "OOM";
  }
}
