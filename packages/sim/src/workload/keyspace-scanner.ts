import { encodeCommand } from "@sherd/client/protocol";
import { latin1, latin1Bytes } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import type { Operation } from "../checkers/index.ts";
import type { SimHost } from "../node/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { interpretReply } from "./call.ts";
import { ClientConnection } from "./connection.ts";
import type { Recorder } from "./recorder.ts";

const THINK_MS = [2, 80] as const;
const RETRY_MS = [20, 400] as const;
const COUNTS = ["1", "3", "20", "500"] as const;
/** The probability of switching to a random node before a command, even in the middle of a SCAN. */
const MOVE_PROBABILITY = 0.03;
const FLUSH_PROBABILITY = 0.06;

/** The state of a SCAN across its calls. */
interface Walk {
  readonly began: number;
  readonly keys: Set<string>;
  cursor: string;
}

type Asked = { readonly scan: Walk } | { readonly sizeSince: number } | { readonly flush: Operation };

/** A client of the forwarding port that sends whole-keyspace commands: SCAN, DBSIZE and, in some runs, FLUSHALL. */
export class KeyspaceScanner {
  readonly name: string;
  /** Whether the client occasionally sends FLUSHALL. */
  readonly flushes: boolean;
  readonly #world: World;
  readonly #random: Random;
  readonly #recorder: Recorder;
  readonly #hosts: readonly SimHost[];
  #connection: ClientConnection | undefined;
  #walk: Walk | undefined;
  #asked: Asked | undefined;
  #stopped = false;
  /** The time of the last successful reply, or of the client's creation. */
  heardMs: number;

  constructor(name: string, world: World, hosts: readonly SimHost[], recorder: Recorder, flushes: boolean) {
    this.name = name;
    this.#world = world;
    this.#random = world.random.stream(`surveyor ${name}`);
    this.#hosts = hosts;
    this.#recorder = recorder;
    this.flushes = flushes;
    this.heardMs = world.nowMs;
  }

  start(): void {
    this.#later(THINK_MS);
  }

  stop(): void {
    this.#stopped = true;
  }

  #later(delayMs: readonly [number, number]): void {
    this.#world.after(this.#random.between(...delayMs), () => this.#sendNext());
  }

  #sendNext(): void {
    if (this.#stopped) return;
    if (this.#random.chance(MOVE_PROBABILITY)) {
      this.#connection?.close();
      this.#connection = undefined;
    }
    const connection = this.#connection ?? this.#connect();
    if (connection === undefined) return this.#later(RETRY_MS);
    this.#connection = connection;
    const asked = this.#choose();
    this.#asked = asked;
    if ("scan" in asked) {
      const { cursor } = asked.scan;
      const args = [cursor, "count", this.#random.pick(COUNTS)].map(latin1Bytes);
      connection.send(encodeCommand(["scan", ...args]));
    } else {
      connection.send(encodeCommand(["flush" in asked ? "flushall" : "dbsize"]));
    }
  }

  #connect(): ClientConnection | undefined {
    return ClientConnection.openForApplication(this.#world, this.#random, this.#random.pick(this.#hosts), {
      onReply: (reply) => this.#onReply(reply),
      onBroken: () => this.#onBroken(),
    });
  }

  #choose(): Asked {
    if (this.flushes && this.#random.chance(FLUSH_PROBABILITY)) {
      return { flush: this.#recorder.beginFlush(this.name) };
    }
    if (this.#random.chance(0.2)) return { sizeSince: this.#world.moment() };
    this.#walk ??= { began: this.#world.moment(), keys: new Set(), cursor: "0" };
    return { scan: this.#walk };
  }

  #onReply(reply: Reply): void {
    const asked = this.#asked;
    if (asked === undefined) throw new Violation("a request gets at most one reply", `${this.name} got an extra reply`);
    this.#asked = undefined;
    if (reply.type !== "error") this.heardMs = this.#world.nowMs;
    if ("flush" in asked) this.#recorder.end(asked.flush, interpretReply(asked.flush, reply));
    else if (reply.type === "error") this.#world.coverage.count(`${"scan" in asked ? "scan" : "dbsize"} refused`);
    else if ("scan" in asked) this.#scanned(asked.scan, reply);
    else this.#counted(asked.sizeSince, reply);
    this.#later(THINK_MS);
  }

  #counted(began: number, reply: Reply): void {
    if (reply.type !== "integer") throw unexpectedReply("DBSIZE", reply);
    this.#recorder.addSurvey({ client: this.name, began, ended: this.#world.moment(), seen: Number(reply.value) });
  }

  #scanned(walk: Walk, reply: Reply): void {
    const [cursor, keys] = reply.type === "array" ? reply.items : [];
    if (cursor?.type !== "bulk" || keys?.type !== "array") throw unexpectedReply("SCAN", reply);
    for (const key of keys.items) {
      if (key.type !== "bulk") throw unexpectedReply("SCAN", reply);
      walk.keys.add(latin1(key.bytes));
    }
    walk.cursor = latin1(cursor.bytes);
    if (walk.cursor !== "0") return;
    this.#walk = undefined;
    const ended = this.#world.moment();
    this.#recorder.addSurvey({ client: this.name, began: walk.began, ended, seen: walk.keys });
  }

  /** A SCAN continues on another node, because its cursor holds all the state that a node needs. */
  #onBroken(): void {
    const asked = this.#asked;
    this.#connection = undefined;
    this.#asked = undefined;
    if (asked === undefined) return;
    if ("flush" in asked) this.#recorder.end(asked.flush, "unknown");
    this.#later(RETRY_MS);
  }
}

const unexpectedReply = (what: string, reply: Reply): Violation =>
  new Violation("replies match their commands", `${what}: ${JSON.stringify(reply)}`);
