import type { CommandSpec } from "../../execution/commands/index.ts";
import { scriptIdOf } from "../../service/dispatch/scripts/index.ts";
import type { Command } from "../wire/index.ts";
import type { Caller } from "./caller.ts";
import { commonShard, hasSeveralShards, NO_SHARD, shardOf } from "./shards.ts";
import { isKeyless, isTransaction, type Unit } from "./unit.ts";

/** What the plan needs to know about a unit. One object serves for all units of a round. */
export class Traits {
  shard: number | undefined;
  commands = 0;
  lookups = 0;
  boundedReads = 0;
  bytes = 0;
  /** One of its commands has recently exceeded its limits. */
  isExcluded = false;
  /** A read-only script cannot publish. */
  hasWritingScript = false;
  publishes = false;
  isLong = false;
  /** It has a script that has not shown yet that it stays in its shard. */
  mayLeaveShard = false;
  /** That script is not on its way to showing it either, for example because its text changes with each call. */
  isUnpredictable = false;

  read(caller: Caller, unit: Unit): void {
    this.shard = undefined;
    this.commands = this.lookups = this.boundedReads = this.bytes = 0;
    this.isExcluded = this.hasWritingScript = this.publishes = false;
    this.isLong = this.mayLeaveShard = this.isUnpredictable = false;
    if (isTransaction(unit)) for (const command of unit.commands) this.#add(caller, command);
    else this.#add(caller, unit);
    // The proxy's node publishes for a transaction, which must therefore follow all parts.
    if (this.publishes) this.shard = NO_SHARD;
  }

  #add(caller: Caller, command: Command): void {
    const { kind, spec, args, bytes } = command;
    if (!isKeyless(command) || !hasSeveralShards(caller))
      this.shard = commonShard(this.shard, shardOf(caller, command));
    this.commands += 1;
    this.lookups += Number(kind === "lookup");
    this.boundedReads += Number(kind === "boundedRead");
    this.isExcluded ||= command.isBounded && caller.costs.excludes(command);
    this.hasWritingScript ||= kind === "script" && command.mayWrite;
    this.publishes ||= kind === "publish";
    this.bytes += bytes.length;
    this.isLong ||= kind === "longWrite";
    // A read-only script may take too long for a lane of reads, and EVAL_RO keeps its source on only one node.
    if (kind === "script" && !command.mayWrite) this.shard = NO_SHARD;
    const { scripts } = caller.shared;
    if (kind !== "script" || (scripts.isEmpty && !hasSeveralShards(caller))) return;
    const id = scriptIdOf(spec as CommandSpec, args);
    if (scripts.skipsShard(id)) this.shard = NO_SHARD;
    if (!hasSeveralShards(caller) || scripts.staysInShard(id)) return;
    this.mayLeaveShard = true;
    this.isUnpredictable ||= !scripts.isNew(id);
  }
}
