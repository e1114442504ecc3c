import { LOG_DROPPED, LOG_READ_CODEC, type LogRead, NO_REPLICA_HERE } from "sherd/core/archive";
import { type GroupId, type Index, latin1Bytes } from "sherd/core/base";
import { type ClusterMap, decodeMap, shardInfoOf } from "sherd/core/replication/cluster";
import { Failure, type Seen, showReply } from "../checkers/model/index.ts";
import { outcomeOf } from "../excuses/index.ts";
import type { SimHost } from "../node/index.ts";
import { ClientConnection } from "../workload/connection.ts";
import { encode, seenOf } from "../workload/requester.ts";
import { type Random, Violation, type World } from "../world/index.ts";

/** Work that waits in virtual time. It continues when the function that it has yielded calls `resume`. */
export type Task<Result = void> = Generator<(resume: () => void) => void, Result, void>;

const PATIENCE_MS = 500;
/** These errors tell the archiver to ask another replica, or to take a new base. */
const ANSWERS: ReadonlySet<string> = new Set([LOG_DROPPED, NO_REPLICA_HERE]);
const NO_REPLY = new Failure("TRYAGAIN", "no reply");

const isExpected = ({ kind, error }: Failure): boolean =>
  ANSWERS.has(kind) || outcomeOf(error, ["faults", "snapshot"]) !== undefined;

type Args = readonly (string | number)[];

/** Sends SHERD.ARCHIVE to the nodes, as `transfer/archive/cluster.ts` does. A result is undefined if no node has provided it. */
export class ArchivedNodes {
  readonly #world: World;
  readonly #random: Random;
  readonly #hosts: readonly SimHost[];

  constructor(world: World, hosts: readonly SimHost[]) {
    this.#world = world;
    this.#random = world.random.stream("archived nodes");
    this.#hosts = hosts;
  }

  *map(): Task<ClusterMap | undefined> {
    const { reply } = yield* this.#askAny(["map"]);
    return Array.isArray(reply) ? decodeMap(latin1Bytes(reply[0] as string), "a reply") : undefined;
  }

  *readLog(group: GroupId, from: Index, bytesMax: number): Task<LogRead | "dropped" | "removed" | undefined> {
    const applied = Math.max(...this.#hosts.map(({ node }) => node?.replicaOf(group)?.stateMachine.applied.index ?? 0));
    const { reply, errors } = yield* this.#askAny(["log", group, from, bytesMax]);
    if (typeof reply === "string") {
      const read = LOG_READ_CODEC.decode(latin1Bytes(reply));
      if (read.confirmedIndex >= applied) return read;
      const detail = `group ${group} confirms index ${read.confirmedIndex}, but a replica had applied ${applied}`;
      throw new Violation("a confirmed index covers all committed entries", detail);
    }
    const map = yield* this.map();
    if (map !== undefined && shardInfoOf(map, group) === undefined) return "removed";
    return errors.includes(LOG_DROPPED) ? "dropped" : undefined;
  }

  /** Returns the chunks of a snapshot. */
  *copyRows(group: GroupId): Task<Uint8Array[] | undefined> {
    const { host, reply } = yield* this.#askAny(["open", group]);
    if (host === undefined) return undefined;
    const [id] = reply as [string];
    const chunks: Uint8Array[] = [];
    for (;;) {
      const chunk = yield* this.#ask(host, ["chunk", id, chunks.length]);
      if (chunk instanceof Failure) return undefined;
      if (chunk === null) break;
      chunks.push(latin1Bytes(chunk as string));
    }
    this.#send(host, ["close", id], () => {});
    return chunks;
  }

  renewLease(keepFrom: ReadonlyMap<GroupId, Index>, restorableToMs: number): void {
    for (const host of this.#hosts)
      this.#send(host, ["lease", "simulated", restorableToMs, ...[...keepFrom].flat()], () => {});
  }

  /** Any node may be asked first, also a follower or a leader that has been deposed. */
  *#askAny(args: Args): Task<{ host?: SimHost; reply?: Seen; errors: string[] }> {
    const first = this.#random.below(this.#hosts.length);
    const errors: string[] = [];
    for (const host of [...this.#hosts.slice(first), ...this.#hosts.slice(0, first)]) {
      const reply = yield* this.#ask(host, args);
      if (!(reply instanceof Failure)) return { host, reply, errors };
      errors.push(reply.kind);
    }
    return { errors };
  }

  *#ask(host: SimHost, args: Args): Task<Seen> {
    let result: Seen = NO_REPLY;
    yield (resume) =>
      this.#send(host, args, (reply) => {
        result = reply;
        resume();
      });
    return result;
  }

  #send(host: SimHost, args: Args, done: (reply: Seen) => void): void {
    let isOver = false;
    const end = (reply: Seen): void => {
      if (isOver) return;
      isOver = true;
      connection?.close();
      const what = `SHERD.ARCHIVE ${args.join(" ")} at ${host.name}`;
      if (reply instanceof Failure && !isExpected(reply))
        throw new Violation("only expected errors are returned", `${what}: ${showReply(reply)}`);
      this.#world.trace.event(`${what}: ${reply instanceof Failure ? showReply(reply) : "done"}`);
      done(reply);
    };
    const connection = ClientConnection.open(this.#world, this.#random, host, true, {
      onReply: (reply) => end(seenOf(reply)),
      onBroken: () => end(NO_REPLY),
    });
    connection?.send(encode(["sherd.archive", ...args.map(String)]));
    this.#world.after(connection === undefined ? 1 : PATIENCE_MS, () => end(NO_REPLY));
  }
}
