import { keySlot } from "@sherd/client/protocol";
import { LEVEL_3, latin1, latin1Bytes, slot } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import { NodeSessions } from "sherd/core/execution/state-machine";
import type { SimHost } from "../node/index.ts";
import { Violation, type World } from "../world/index.ts";
import { Caller } from "./caller.ts";
import type { Recorder } from "./recorder.ts";

type Commands = readonly (readonly [string, ...string[]])[];

/** A client that checks a guarantee of format level 3. It sends only PING until its key's shard has that level. */
abstract class Level3Client extends Caller {
  protected readonly key: string;
  readonly #hosts: readonly SimHost[];
  #isAtLevel3 = false;

  constructor(kind: string, name: string, world: World, hosts: readonly SimHost[], recorder: Recorder) {
    super(kind, name, [20, 300], world, hosts, recorder);
    this.key = `${kind}-${name}`;
    this.#hosts = hosts;
  }

  /** `sessionIds` are the ids of the sessions in which nodes forward writes to the shard. */
  protected abstract commands(sessionIds: readonly string[]): Commands;
  protected abstract checkAtLevel3(reply: Reply, isLast: boolean): void;

  protected choose(): Commands {
    const keysSlot = slot(keySlot(latin1Bytes(this.key)));
    for (const { node, store } of this.#hosts) {
      const group = node?.shardOf(keysSlot);
      const replica = group === undefined ? undefined : node?.replicaOf(group);
      if (replica?.leads !== true || replica.stateMachine.level < LEVEL_3) continue;
      const rows =
        store?.keyspaces.find((keyspace) => keyspace.group === group)?.systemNames(NodeSessions.rowPrefix) ?? [];
      this.#isAtLevel3 = true;
      return this.commands(rows.map((name) => name.slice(NodeSessions.rowPrefix.length)));
    }
    this.#isAtLevel3 = false;
    return [["ping"]];
  }

  protected checkReply(reply: Reply, isLast: boolean): void {
    if (this.#isAtLevel3) this.checkAtLevel3(reply, isLast);
  }
}

/** Sends SHERD.ONCE with the id of a node's session, and expects the reply that there is no such session. */
export class SessionIntruder extends Level3Client {
  protected override readonly isDirect = true;
  protected override readonly provokes = "SESSIONUNKNOWN";

  constructor(name: string, world: World, hosts: readonly SimHost[], recorder: Recorder) {
    super("intruder", name, world, hosts, recorder);
  }

  protected commands(sessionIds: readonly string[]): Commands {
    const id = sessionIds.length === 0 ? "1" : this.random.pick(sessionIds);
    return [["sherd.once", id, String(1 + this.random.below(200)), "1", "set", this.key, "1"]];
  }

  protected checkAtLevel3(reply: Reply): void {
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
export class SilentChangeWatcher extends Level3Client {
  #rounds = 0;
  #replies: Reply[] = [];

  constructor(name: string, world: World, hosts: readonly SimHost[], recorder: Recorder) {
    super("watcher", name, world, hosts, recorder);
  }

  protected commands(): Commands {
    const { key, random } = this;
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
    const { key } = this;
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
    const { key } = this;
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

  protected checkAtLevel3(reply: Reply, isLast: boolean): void {
    this.#replies.push(reply);
    if (!isLast || reply.type !== "array" || this.#replies.some(({ type }) => type === "error")) return;
    const [before, after] = [this.#replies[3], this.#replies[5]].map((read) =>
      read?.type === "bulk" ? latin1(read.bytes) : "nil",
    );
    if (before === after) return;
    throw new Violation("EXEC aborts if a watched key has changed", `${this.name} read ${before}, then ${after}`);
  }
}
