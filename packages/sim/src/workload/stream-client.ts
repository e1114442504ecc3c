import { encodeCommand } from "@sherd/client/protocol";
import { latin1, latin1Bytes } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import type { Addition, SeenEntry, StreamHistory } from "../checkers/index.ts";
import type { SimHost } from "../node/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { ClientConnection } from "./connection.ts";
import type { Recorder } from "./recorder.ts";

/** The stream that is checked. No client removes its entries. */
export const STREAM_KEY = "stream:all";
const GROUP = "group";

const THINK_MS = [1, 60] as const;
const RETRY_MS = [20, 400] as const;
/** The probability of switching to a random node before a command. */
const MOVE_PROBABILITY = 0.03;

export type StreamRole = "adds" | "reads" | "consumes";

/** The request in flight. */
type Asked =
  | { readonly what: "add"; readonly addition: Addition }
  | { readonly what: "read"; readonly began: number }
  | { readonly what: "acknowledge"; readonly ids: readonly string[] }
  | { readonly what: "make group" };

/** A client of the forwarding port that adds entries to a stream, reads all of them, or is a consumer of a group. */
export class StreamClient {
  readonly name: string;
  readonly #role: StreamRole;
  readonly #world: World;
  readonly #random: Random;
  readonly #hosts: readonly SimHost[];
  readonly #recorder: Recorder;
  #connection: ClientConnection | undefined;
  #asked: Asked | undefined;
  #stopped = false;
  #added = 0;
  /** The id of the last entry that the client got. */
  #last = "0";
  /** The ids that were delivered to the client and are not yet acknowledged. */
  #given: readonly string[] = [];

  constructor(name: string, role: StreamRole, world: World, hosts: readonly SimHost[], recorder: Recorder) {
    this.name = name;
    this.#role = role;
    this.#world = world;
    this.#random = world.random.stream(`stream user ${name}`);
    this.#hosts = hosts;
    this.#recorder = recorder;
  }

  get #history(): StreamHistory {
    return this.#recorder.stream;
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
    this.#connection ??= ClientConnection.openForApplication(
      this.#world,
      this.#random,
      this.#random.pick(this.#hosts),
      {
        onReply: (reply) => this.#onReply(reply),
        onBroken: () => this.#onBroken(),
      },
    );
    if (this.#connection === undefined) return this.#later(RETRY_MS);
    this.#recorder.countUnrecorded(1);
    const [name = "", ...args] = this.#choose().split(" ");
    this.#connection.send(encodeCommand([name, ...args.map(latin1Bytes)]));
  }

  #choose(): string {
    const began = this.#world.moment();
    if (this.#role === "adds") {
      this.#added += 1;
      const value = `${this.name}-${this.#added}`;
      const addition = { value, began, ended: Number.POSITIVE_INFINITY, id: undefined, refused: false };
      this.#history.additions.push(addition);
      this.#asked = { what: "add", addition };
      return `xadd ${STREAM_KEY} * value ${value}`;
    }
    if (this.#given.length > 0) {
      this.#asked = { what: "acknowledge", ids: this.#given };
      return `xack ${STREAM_KEY} ${GROUP} ${this.#given.join(" ")}`;
    }
    const options = `count ${this.#random.pick(["1", "10", "100"])}${this.#random.pick(["", " block 30", " block 900"])}`;
    this.#asked = { what: "read", began };
    if (this.#role === "reads") return `xread ${options} streams ${STREAM_KEY} ${this.#last}`;
    return `xreadgroup group ${GROUP} ${this.name} ${options} streams ${STREAM_KEY} >`;
  }

  #onReply(reply: Reply): void {
    const asked = this.#asked;
    if (asked === undefined) throw new Violation("a request gets at most one reply", `${this.name} got an extra reply`);
    this.#asked = undefined;
    if (reply.type === "error") return this.#refused(asked, reply.kind);
    this.#world.coverage.count(`stream: ${asked.what}`);
    if (asked.what === "add") this.#addedAs(asked.addition, reply);
    else if (asked.what === "read") this.#read(asked.began, reply);
    else if (asked.what === "acknowledge") this.#acknowledged(asked.ids, reply);
    this.#later(THINK_MS);
  }

  #refused(asked: Asked, kind: string): void {
    // After INDETERMINATE, the entry may have been added.
    if (asked.what === "add" && kind !== "INDETERMINATE") asked.addition.refused = true;
    // Do not retry, because a second XACK may find fewer pending entries.
    if (asked.what === "acknowledge") this.#given = [];
    if (kind !== "NOGROUP" || this.#connection === undefined) return this.#later(RETRY_MS);
    this.#asked = { what: "make group" };
    const args = ["create", STREAM_KEY, GROUP, "0", "mkstream"];
    this.#connection.send(encodeCommand(["xgroup", ...args.map(latin1Bytes)]));
  }

  #addedAs(addition: Addition, reply: Reply): void {
    if (reply.type !== "bulk") throw unexpectedReply("XADD", reply);
    addition.id = latin1(reply.bytes);
    addition.ended = this.#world.moment();
  }

  #acknowledged(ids: readonly string[], reply: Reply): void {
    this.#given = [];
    if (reply.type === "integer" && Number(reply.value) === ids.length) return;
    const detail = `${this.name} acknowledged ${ids.join(" ")}: ${JSON.stringify(reply)}`;
    throw new Violation("a delivered entry is pending until XACK", detail);
  }

  #read(began: number, reply: Reply): void {
    const entries = reply.type === "nil" ? [] : entriesOf(reply);
    const isShared = this.#role === "consumes";
    this.#history.reads.push({ reader: this.name, isShared, began, ended: this.#world.moment(), entries });
    this.#last = entries.at(-1)?.id ?? this.#last;
    if (isShared) this.#given = entries.map(({ id }) => id);
  }

  #onBroken(): void {
    const isOpen = this.#asked !== undefined;
    this.#connection = undefined;
    this.#asked = undefined;
    // It is unknown whether these entries are still pending.
    this.#given = [];
    if (isOpen) this.#later(RETRY_MS);
  }
}

const itemsOf = (reply: Reply | undefined): readonly Reply[] => (reply?.type === "array" ? reply.items : []);
const textOf = (reply: Reply | undefined): string => (reply?.type === "bulk" ? latin1(reply.bytes) : "");

/** Decodes a reply that covers one stream, whose entries have one field each. */
function entriesOf(reply: Reply): SeenEntry[] {
  const [stream, ...others] = itemsOf(reply);
  const [key, entries] = itemsOf(stream);
  if (others.length > 0 || textOf(key) !== STREAM_KEY) throw unexpectedReply("XREAD", reply);
  return itemsOf(entries).map((entry) => {
    const [id, fields] = itemsOf(entry);
    const [field, value] = itemsOf(fields);
    if (textOf(field) !== "value") throw unexpectedReply("XREAD", reply);
    return { id: textOf(id), value: textOf(value) };
  });
}

const unexpectedReply = (what: string, reply: Reply): Violation =>
  new Violation("replies match their commands", `${what}: ${JSON.stringify(reply)}`);
