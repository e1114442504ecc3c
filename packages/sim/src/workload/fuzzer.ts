import type { Reply } from "sherd/core/execution/commands";
import { outcomeOf } from "../excuses/index.ts";
import type { SimHost } from "../node/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { errorOf } from "./call.ts";
import { Caller } from "./caller.ts";
import { CommandGenerator, type Vocabulary } from "./command-generator.ts";
import type { Recorder } from "./recorder.ts";
import { libraryOf } from "./scripts.ts";

const TOGETHER_MAX = 4;
const TRANSACTION_PROBABILITY = 0.15;
const SCRIPT_PROBABILITY = 0.03;
/** Scripts call all other commands, so they are sent more often than any single command. */
const RUN_PROBABILITY = 0.1;
const RUNS = ["eval", "evalsha"] as const;
const DATABASE_PROBABILITY = 0.25;
const SWAP_PROBABILITY = 0.08;
const KEYSPACE_PROBABILITY = 0.2;
/** The codes of the errors which say that a command does not fit the data. */
const RESULTS = new Set("ERR WRONGTYPE INVALIDOBJ NOGROUP BUSYGROUP BUSYKEY CROSSSLOT EXECABORT".split(" "));

/**
 * A fuzzing client, which sends every command of its vocabulary to keys that only fuzzing clients use. No model
 * predicts the replies, but all replicas must agree on them, and the rows must match the counts and indexes.
 */
export class Fuzzer extends Caller {
  readonly #vocabulary: Vocabulary;
  readonly #keyspaceRandom: Random;
  /** Whether the client sends SWAPDB and FLUSHDB. */
  replacesDatabases = true;

  constructor(name: string, world: World, hosts: readonly SimHost[], recorder: Recorder, vocabulary: Vocabulary) {
    super("improviser", name, [1, 60], world, hosts, recorder);
    this.#vocabulary = vocabulary;
    this.#keyspaceRandom = this.random.stream("keyspace");
  }

  /** Draws a pipeline. Some pipelines use a database that other clients do not use, which may therefore be cleared. */
  protected choose(): (readonly [string, ...string[]])[] {
    const commands = this.#chooseInOne();
    if (this.random.chance(SWAP_PROBABILITY) && this.replacesDatabases) {
      const draw = new CommandGenerator(this.random, this.#vocabulary);
      return [...commands, ["swapdb", draw.database(), draw.database()]];
    }
    if (!this.random.chance(DATABASE_PROBABILITY)) return commands;
    const last: [string, ...string[]][] = this.random.chance(0.1) && this.replacesDatabases ? [["flushdb"]] : [];
    return [
      ["select", new CommandGenerator(this.random, this.#vocabulary).database()],
      ...commands,
      ...last,
      ["select", "0"],
    ];
  }

  #chooseInOne(): (readonly [string, ...string[]])[] {
    const draw = new CommandGenerator(this.random, this.#vocabulary);
    const commands = Array.from({ length: 1 + this.random.below(TOGETHER_MAX) }, () => {
      const names = this.random.chance(RUN_PROBABILITY) ? RUNS : this.#vocabulary.commands;
      const name = this.random.pick(names);
      return [...draw.preparationOf(name), draw.command(name)] as [string, ...string[]][];
    }).flat();
    if (this.random.chance(SCRIPT_PROBABILITY)) {
      return [...commands, this.random.chance(0.2) ? ["script", "flush"] : ["script", "load", draw.script()]];
    }
    if (this.#vocabulary.commands.includes("fcall") && this.random.chance(SCRIPT_PROBABILITY)) {
      const call = draw.command("fcall") as [string, ...string[]];
      return [...commands, ["function", "load", "replace", libraryOf(draw.below(3))], call];
    }
    if (!this.random.chance(TRANSACTION_PROBABILITY)) return commands;
    return [["watch", draw.key()], ["multi"], ...commands, ...this.#chooseForKeyspace(), ["exec"]];
  }

  /** Draws commands for a transaction that make the coordinator lock all shards. */
  #chooseForKeyspace(): (readonly [string, ...string[]])[] {
    const random = this.#keyspaceRandom;
    if (!random.chance(KEYSPACE_PROBABILITY)) return [];
    const draw = new CommandGenerator(random, this.#vocabulary);
    const command = random.pick<[string, ...string[]]>([
      ["keys", "{any:0}*"],
      ["dbsize"],
      ["randomkey"],
      ["script", "load", draw.script()],
      this.replacesDatabases ? ["swapdb", draw.database(), draw.database()] : ["dbsize"],
    ]);
    return [command, draw.command(random.pick(this.#vocabulary.commands)) as [string, ...string[]]];
  }

  protected checkReply(reply: Reply): void {
    if (reply.type !== "error" || RESULTS.has(reply.kind)) return;
    if (outcomeOf(errorOf(reply), ["faults", "script hash"]) === undefined) {
      throw new Violation("only expected errors are returned", `${this.name}: ${reply.kind} ${reply.text}`);
    }
  }
}
