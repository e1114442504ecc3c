import { Failure, showReply } from "../checkers/model/index.ts";
import { type Random, Violation } from "../world/index.ts";
import { multi, type Program, type Request, resultOf, sendOne, show, type WorkloadOptions } from "./exchange.ts";

/** The oldest library is deleted when there are more than this many. */
const LOADED_MAX = 3;
const CALLS_PER_ROUND = 3;
/** The keys that select the shard of a call. There are enough for a new shard to get some of them. */
const KEYS: readonly string[] = Array.from({ length: 12 }, (_, at) => `called:{${at}}`);

/** A library goes through these states once, in this order. */
const LibraryState = { unloaded: 0, loaded: 1, deleted: 2 } as const;

interface Deployment {
  readonly name: string;
  /** The latest state that any reply has shown. */
  seen: number;
  isDeleteSent: boolean;
}

/** Both functions return the library's name. `write` also changes the keys that it is given, declared or not. */
const codeOf = (name: string): string => `#!lua name=${name}
redis.register_function{function_name = 'read_${name}', flags = {'no-writes'}, callback = function() return '${name}' end}
redis.register_function('write_${name}', function(keys, args)
  for _, key in ipairs(args) do redis.call('set', key, '${name}') end
  return '${name}'
end)`;

/**
 * Loads and deletes function libraries while other clients call them in all shards. A change is atomic: once any reply
 * has shown it, no later call may find the state before it.
 */
export class Deployments {
  readonly #options: WorkloadOptions;
  readonly #all: Deployment[] = [];

  constructor(options: WorkloadOptions) {
    this.#options = options;
  }

  get hasLibrary(): boolean {
    return this.#all.some(({ seen }) => seen === LibraryState.loaded);
  }

  /**
   * Makes one change, and then calls the library at once. A load is sent only once, because a copy that arrives late
   * could bring a deleted library back.
   */
  *change(random: Random): Program {
    const loaded = this.#all.filter(({ seen }) => seen === LibraryState.loaded);
    const old = loaded.length > LOADED_MAX ? loaded[0] : undefined;
    const deployment = old ?? { name: `library${this.#all.length}`, seen: LibraryState.unloaded, isDeleteSent: false };
    if (old === undefined) this.#all.push(deployment);
    else old.isDeleteSent = true;
    const command =
      old === undefined ? ["function", "load", codeOf(deployment.name)] : ["function", "delete", old.name];
    const request = random.chance(0.3) && old === undefined ? multi([command]) : [command];
    const received = yield { commands: request };
    if (received === undefined) return;
    // An earlier attempt, whose outcome was unknown, may have deleted the library.
    const isGone = old !== undefined && isError(received[0]?.reply, "Library not found");
    if (isGone || resultOf(this.#options, request, received).outcome === "done") {
      this.#options.count("deployments: changed");
      deployment.seen = Math.max(deployment.seen, old === undefined ? LibraryState.loaded : LibraryState.deleted);
    }
    for (let call = 0; call < CALLS_PER_ROUND; call += 1) yield* this.#call(random, deployment);
  }

  /** Calls one of the latest libraries. */
  *call(random: Random): Program {
    const latest = this.#all.slice(-2 * LOADED_MAX);
    if (latest.length > 0) yield* this.#call(random, random.pick(latest));
    else yield* sendOne(this.#options, [["ping"]]);
  }

  /** Calls the newest loaded library and the newest deleted one through every key. */
  *audit(): Program {
    for (const state of [LibraryState.loaded, LibraryState.deleted]) {
      const deployment = this.#all.findLast(({ seen }) => seen === state);
      if (deployment === undefined) continue;
      for (const key of KEYS) yield* this.#check(deployment, [["fcall_ro", `read_${deployment.name}`, "1", key]]);
    }
  }

  *#call(random: Random, deployment: Deployment): Program {
    const { name } = deployment;
    const keys = random.chance(0.2) ? ["0"] : ["1", random.pick(KEYS)];
    const request: Request = [
      random.pick([
        ["fcall_ro", `read_${name}`, ...keys],
        ["fcall", `write_${name}`, ...keys, ...keys.slice(1)],
        ["fcall", `write_${name}`, ...keys, random.pick(KEYS)],
      ]),
    ];
    yield* this.#check(deployment, request);
  }

  *#check(deployment: Deployment, request: Request): Program {
    const { name, seen: before } = deployment;
    const received = yield { commands: request };
    const reply = received?.[0]?.reply;
    const isMissing = isError(reply, "Function not found");
    if (received === undefined || (!isMissing && resultOf(this.#options, request, received).outcome !== "done")) return;
    this.#options.count("deployments: call checked");
    const isPossible = isMissing
      ? before === LibraryState.unloaded || deployment.isDeleteSent
      : before !== LibraryState.deleted && reply === name;
    if (!isPossible) {
      const known = before === LibraryState.deleted ? "deleted" : "loaded";
      const detail = `${show(request)} got ${showReply(reply ?? null)} after its library was seen ${known}`;
      throw new Violation("a change of functions is atomic and durable", detail);
    }
    if (!isMissing) deployment.seen = Math.max(deployment.seen, LibraryState.loaded);
    else if (before !== LibraryState.unloaded) deployment.seen = LibraryState.deleted;
  }
}

const isError = (reply: unknown, text: string): boolean => reply instanceof Failure && reply.message.includes(text);
