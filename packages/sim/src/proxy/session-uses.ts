import { RespReplyParser } from "@sherd/client/protocol";
import { latin1, type Slot, slot as toSlot } from "sherd/core/base";
import { slotOfKey } from "sherd/core/execution/commands";
import type { Command } from "sherd/core/proxy/wire";
import type { Handovers } from "../checkers/index.ts";
import { commandOf, type Referee, textOf } from "../referee/index.ts";
import type { World } from "../world/index.ts";

/** The bases of sessions are random, and no run uses this many numbers of one session. */
const NUMBERS_MAX = 2 ** 20;
const ONCE_WORDS = 4;

interface Session {
  readonly slot: Slot;
  readonly base: number;
  /** A shard has opened the session between these two moments. */
  readonly requested: number;
  firstUsed?: number;
  /** Its latest write, with the moment and the time of the first attempt. */
  write?: {
    readonly id: string;
    readonly sequence: number;
    readonly slot: Slot;
    readonly sent: number;
    readonly sentMs: number;
  };
}

/** Derives from one proxy's requests to the nodes which session it has used for which write. */
export class SessionUses {
  /** A node has refused to open a session. */
  hasBeenRefused = false;
  readonly #world: World;
  readonly #referee: Referee;
  readonly #handovers: Handovers;
  readonly #sessions: Session[] = [];

  constructor(referee: Referee, handovers: Handovers) {
    this.#world = referee.world;
    this.#referee = referee;
    this.#handovers = handovers;
  }

  /** Returns the function that takes the requests of one connection. */
  follow(): (bytes: Uint8Array) => void {
    const parser = new RespReplyParser();
    let queued: Command[] | undefined;
    let watchedKey: Uint8Array | undefined;
    const take = (words: readonly Uint8Array[]): void => {
      const isNumbered = textOf(words[0]) === "SHERD.ONCE";
      const command = commandOf(isNumbered ? words.slice(ONCE_WORDS) : words);
      const name = command.spec?.name;
      if (name === "sherd.openslot") return this.#onOpen(command.args.map(textOf));
      if (name === "watch") watchedKey ??= words[1];
      if (name === "sherd.round" && textOf(words[2]) === "WATCH-LOST") watchedKey ??= words[3];
      if (name === "multi" || name === "sherd.round") queued = [];
      const endsTransaction = name === "exec" || name === "discard";
      if (queued !== undefined && !endsTransaction) return void queued.push(command);
      if (isNumbered) this.#onNumbered(textOf(words[1]), Number(textOf(words[2])), queued ?? [command], watchedKey);
      else this.#onUnnumbered(queued ?? [command]);
      queued = undefined;
      if (endsTransaction || name === "unwatch") watchedKey = undefined;
    };
    return (bytes) => {
      for (const words of parser.push(bytes.slice())) take(words as Uint8Array[]);
    };
  }

  #onOpen([slot, base]: readonly string[]): void {
    this.#sessions.push({ slot: toSlot(Number(slot)), base: Number(base), requested: this.#world.moment() });
  }

  #onNumbered(id: string, sequence: number, commands: readonly Command[], watchedKey: Uint8Array | undefined): void {
    const session = this.#sessions.findLast(({ base }) => base <= sequence && sequence < base + NUMBERS_MAX);
    if (session === undefined || sequence <= (session.write?.sequence ?? 0)) return;
    const key = commands.find(({ firstKey }) => firstKey !== undefined)?.firstKey ?? watchedKey;
    const slot = key === undefined ? toSlot(0) : slotOfKey(key);
    session.write = { id, sequence, slot, sent: this.#world.moment(), sentMs: this.#world.nowMs };
    session.firstUsed ??= session.write.sent;
  }

  #onUnnumbered(commands: readonly Command[]): void {
    if (!this.hasBeenRefused) return;
    for (const { args } of commands.filter(({ mayWrite }) => mayWrite))
      for (const argument of args) this.#referee.note("write without a session", { key: latin1(argument) });
  }

  /**
   * Whether a write that began in session `id` since `sinceMs` may have reached another shard than the one that opened
   * the session, because the write's slot or the session's has moved.
   */
  hasMovedApart(id: string, sinceMs: number): boolean {
    const handovers = this.#handovers;
    return this.#sessions.some(({ slot, requested, firstUsed, write }) => {
      if (write?.id !== id || write.sentMs < sinceMs) return false;
      const shards = [...handovers.ownersOf(slot, requested, firstUsed), ...handovers.ownersOf(write.slot, write.sent)];
      return new Set(shards).size > 1 && [slot, write.slot].some((each) => handovers.ownersOf(each).length > 1);
    });
  }
}
