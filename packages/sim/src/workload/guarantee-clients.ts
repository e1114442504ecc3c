import { latin1 } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import { NodeSessions } from "sherd/core/execution/state-machine";
import type { SimHost } from "../node/index.ts";
import { Violation, type World } from "../world/index.ts";
import { slotOf } from "./call.ts";
import { Caller } from "./caller.ts";
import type { Recorder } from "./recorder.ts";

type Commands = readonly (readonly [string, ...string[]])[];

const PAUSE_MS = [20, 300] as const;

/** Sends SHERD.ONCE with the id of a node's session, and expects the reply that there is no such session. */
export class SessionIntruder extends Caller {
  protected override readonly isDirect = true;
  protected override readonly provokes = "SESSIONUNKNOWN";
  readonly #key: string;
  readonly #hosts: readonly SimHost[];

  constructor(name: string, world: World, hosts: readonly SimHost[], recorder: Recorder) {
    super("intruder", name, PAUSE_MS, world, hosts, recorder);
    this.#key = `intruder-${name}`;
    this.#hosts = hosts;
  }

  /** Returns the ids of the sessions in which nodes forward writes to the key's shard. */
  #sessionIds(): string[] {
    for (const { node, store } of this.#hosts) {
      const group = node?.shardOf(slotOf(this.#key));
      if (group === undefined || node?.replicaOf(group)?.leads !== true) continue;
      const rows = store?.keyspaces.find((keyspace) => keyspace.group === group)?.systemNames(NodeSessions.rowPrefix);
      return (rows ?? []).map((name) => name.slice(NodeSessions.rowPrefix.length));
    }
    return [];
  }

  protected choose(): Commands {
    const sessionIds = this.#sessionIds();
    const id = sessionIds.length === 0 ? "1" : this.random.pick(sessionIds);
    return [["sherd.once", id, String(1 + this.random.below(200)), "1", "set", this.#key, "1"]];
  }

  protected checkReply(reply: Reply): void {
    if (reply.type === "error" && (reply.kind === "SESSIONUNKNOWN" || !reply.kind.startsWith("SESSION"))) return;
    const answer = reply.type === "error" ? reply.kind : reply.type;
    throw new Violation("a client cannot use a node's session", `${this.name} was answered with ${answer}`);
  }
}

/** Other clients use the databases 0 to 3. */
const DATABASES = ["8", "9"] as const;
const WRITE_BOTH = `redis.call('del', KEYS[1]) redis.call('hset', KEYS[1], 'f', ARGV[1], 'g', 1)
redis.call('hpexpire', KEYS[1], ARGV[2], 'fields', 1, 'f')
redis.call('select', ${DATABASES[1]}) redis.call('del', KEYS[1]) redis.call('hset', KEYS[1], 'f', 'other')`;
const CREATE_AND_DELETE = "redis.call('hset', KEYS[1], 'f', 1) redis.call('del', unpack(KEYS)) return 'created'";

/**
 * Watches a hash that then changes without getting a new version: by SWAPDB, because a field expires, or because it is
 * created and deleted again. If two reads between WATCH and EXEC differ, EXEC must abort.
 */
export class SilentChangeWatcher extends Caller {
  readonly #key: string;
  #rounds = 0;
  #replies: Reply[] = [];

  constructor(name: string, world: World, hosts: readonly SimHost[], recorder: Recorder) {
    super("watcher", name, PAUSE_MS, world, hosts, recorder);
    this.#key = `watcher-${name}`;
  }

  protected choose(): Commands {
    const [key, { random }] = [this.#key, this];
    this.#replies = [];
    this.#rounds += 1;
    if (this.#rounds % 8 === 0) return this.#createAndDeleteAtOnce();
    if (this.#rounds % 4 === 0) return this.#createAndDelete();
    const swaps = random.chance(0.5);
    const ttlMs = swaps ? 1_000_000 : 1 + random.below(40);
    return [
      ["select", DATABASES[0]],
      ["eval", WRITE_BOTH, "1", key, `round-${this.#rounds}`, String(ttlMs)],
      ["watch", key],
      ["hget", key, "f"],
      swaps ? ["swapdb", ...DATABASES] : ["set", `{${key}}time`, "1"],
      ["hget", key, "f"],
      ["multi"],
      ["set", `{${key}}done`, "1"],
      ["exec"],
    ];
  }

  /** Every other time, the script has a second key, which may be in another shard. */
  #createAndDeleteAtOnce(): Commands {
    const key = this.#key;
    return [
      ["select", DATABASES[0]],
      ["del", key],
      ["watch", key],
      ["hget", key, "f"],
      ["del", key],
      ["eval", CREATE_AND_DELETE, "2", key, this.#rounds % 16 === 0 ? `${key}-${this.#rounds}` : key],
      ["multi"],
      ["set", `{${key}}done`, "1"],
      ["exec"],
    ];
  }

  #createAndDelete(): Commands {
    const key = this.#key;
    return [
      ["select", DATABASES[0]],
      ["del", key],
      ["watch", key],
      ["hget", key, "f"],
      ["hset", key, "f", "created"],
      ["hget", key, "f"],
      ["del", key],
      ["multi"],
      ["set", `{${key}}done`, "1"],
      ["exec"],
    ];
  }

  protected checkReply(reply: Reply, isLast: boolean): void {
    this.#replies.push(reply);
    if (!isLast || reply.type !== "array" || this.#replies.some(({ type }) => type === "error")) return;
    const [before, after] = [this.#replies[3], this.#replies[5]].map((read) =>
      read?.type === "bulk" ? latin1(read.bytes) : "nil",
    );
    if (before === after) return;
    throw new Violation("EXEC aborts if a watched key has changed", `${this.name} read ${before}, then ${after}`);
  }
}
