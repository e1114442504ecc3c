import { type Argv, Failure, showReply } from "../checkers/model/index.ts";
import { type Random, Violation } from "../world/index.ts";
import { multi, type Program, resultOf, sendOne, show, type WorkloadOptions } from "./exchange.ts";

export const MIGRATION_DATABASE = 7;
/** There are enough keys for a new shard to get some of them. */
const KEYS_PER_ROUND = 8;
const RESUME_PROBABILITY = 0.04;
const SUSPEND_PROBABILITY = 0.3;
/** The database still has expired keys. */
const NOT_EMPTY = "only in an empty database";

/**
 * Suspends expiry, stores keys and hash fields whose time has passed, and resumes expiry, in rounds. They must exist for
 * as long as expiry is suspended, and never again once it has been resumed.
 */
export class Migrations {
  readonly #options: WorkloadOptions;
  #phase: "resumed" | "suspended" | "resuming" = "resumed";
  /** A RESUME with an unknown outcome may still arrive, so no further round begins. */
  #mayResumeLate = false;
  /** The reads that must find something while expiry is suspended, and those of the round before. */
  #stored: Argv[] = [];
  #expired: Argv[] = [];
  #writes = 0;

  constructor(options: WorkloadOptions) {
    this.#options = options;
  }

  *next(random: Random): Program {
    const [phase, maySuspend] = [this.#phase, !this.#mayResumeLate];
    if (phase === "resuming") yield* this.#resume();
    else if (phase === "resumed") {
      if (maySuspend && random.chance(SUSPEND_PROBABILITY) && (yield* this.#change("suspend")))
        this.#phase = "suspended";
    } else if (this.#stored.length < KEYS_PER_ROUND) yield* this.#store(random);
    else if (random.chance(RESUME_PROBABILITY)) yield* this.#resume();
    const reads = [...this.#stored, ...this.#expired];
    if (reads.length === 0) yield* sendOne(this.#options, [["ping"]]);
    else yield* this.#check(Array.from({ length: 1 + random.below(2) }, () => random.pick(reads)));
  }

  *audit(): Program {
    for (const read of [...this.#stored, ...this.#expired]) yield* this.#check([read]);
  }

  *#change(action: "suspend" | "resume"): Program<boolean> {
    const commands = [["sherd.expiry", action, String(MIGRATION_DATABASE)]];
    const received = yield { commands };
    const reply = received?.[0]?.reply;
    if (received === undefined || (reply instanceof Failure && reply.message.includes(NOT_EMPTY))) return false;
    const { outcome } = resultOf(this.#options, commands, received);
    this.#options.count(`migrations: ${action} ${outcome}`);
    // A late SUSPEND does no harm, because it succeeds only when all keys are gone.
    this.#mayResumeLate ||= outcome === "unknown" && action === "resume";
    return outcome === "done";
  }

  *#resume(): Program {
    this.#phase = "resuming";
    if (!(yield* this.#change("resume"))) return;
    [this.#phase, this.#expired, this.#stored] = ["resumed", this.#stored, []];
  }

  /** Two keys are usually in different shards, so the coordinator writes them. */
  *#store(random: Random): Program {
    this.#writes += 1;
    const [key, hash] = [`migrated:${this.#writes}`, `migrated-hash:${this.#writes}`];
    const string = { write: ["set", key, "1", "pxat", "1"], read: ["exists", key] };
    const field = { write: ["hsetex", hash, "pxat", "1", "fields", "1", "f", "1"], read: ["hexists", hash, "f"] };
    const chosen = random.pick([[string], [field], [string, field]]);
    const { outcome } = yield* sendOne(this.#options, multi(chosen.map(({ write }) => write)));
    if (outcome === "done") this.#stored.push(...chosen.map(({ read }) => read));
  }

  *#check(reads: readonly Argv[]): Program {
    const request = reads.length === 1 ? reads : multi(reads);
    const result = yield* sendOne(this.#options, request);
    if (result.outcome !== "done" || this.#phase === "resuming") return;
    this.#options.count(`migrations: checked while ${this.#phase}`);
    for (const [at, found] of [result.reply].flat().entries()) {
      const mustExist = this.#stored.includes(reads[at] as Argv);
      if (Number(found) === Number(mustExist)) continue;
      const rule = mustExist ? "nothing expires while expiry is suspended" : "an expired key never reappears";
      throw new Violation(rule, `${show(request)} got ${showReply(result.reply)} while expiry was ${this.#phase}`);
    }
  }
}
