import { createHash } from "node:crypto";
import { RespError, RespPush, RespReplyParser, type RespValue } from "@sherd/client/protocol";
import type { Slot } from "sherd/core/base";
import { slotOfKey } from "sherd/core/execution/commands";
import { type Circumstances, type Incident, isHiddenByProxy, needsExcuse, outcomeOf } from "../excuses/index.ts";
import type { Referee } from "./referee.ts";
import { commandOf, textOf } from "./words.ts";

const MESSAGE = /^[ps]?message$/;
const CONFIRMATION = /^([ps]?)(un)?subscribe$/;

const ONCE_WORDS = 4;

type Words = readonly Uint8Array[];

interface Request {
  readonly name: string;
  readonly words: Words;
  readonly sentMs: number;
  /** It is earlier than `sentMs` if the request repeats a write in a session. */
  readonly firstSentMs: number;
  /** For SHERD.ONCE, the slot whose shard must have the session. */
  readonly sessionSlot: Slot | undefined;
  /** Ends the request's entry in the record. */
  readonly onAnswered: (() => void) | undefined;
}

const lowerOf = (word: RespValue | undefined): string => textOf(word).toLowerCase();
const numberOf = (word: RespValue | undefined): number => Number(textOf(word));

function nameOf(words: Words): string {
  const name = lowerOf(words[0]);
  if (name === "script") return `script ${lowerOf(words[1])}`;
  return name === "ft.dropindex" && lowerOf(words[2]) === "dd" ? "ft.dropindex dd" : name;
}

/** Returns undefined if the command may need more than one shard. */
function onlySlotOf(words: Words): Slot | undefined {
  const slots = new Set(commandOf(words).keys?.map((key) => slotOfKey(key)));
  return slots.size === 1 ? [...slots][0] : undefined;
}

function firstSlotOf(words: Words): Slot | undefined {
  const { firstKey } = commandOf(words);
  return firstKey === undefined ? undefined : slotOfKey(firstKey);
}

/** Matches the replies on one client's connection with its requests, and finds the incidents that need an excuse. */
export class Conversation {
  readonly #referee: Referee;
  readonly #place: Pick<Circumstances, "host" | "proxy">;
  readonly #parser: RespReplyParser = new RespReplyParser();
  readonly #open: Request[] = [];
  /** The requests since the connection was last idle. Each may have to wait for the others, or follow them. */
  #pipeline: Words[] = [];
  /** The commands of the open transaction. */
  #queued: Words[] | undefined;
  /** The confirmed numbers of subscriptions. Redis counts those of shard channels separately. */
  readonly #subscriptions = { sharded: 0, other: 0 };

  constructor(referee: Referee, place: Pick<Circumstances, "host" | "proxy">) {
    this.#referee = referee;
    this.#place = place;
  }

  /** The names of the commands without a reply. */
  get open(): string[] {
    return this.#open.map(({ name }) => name);
  }

  get isIdle(): boolean {
    return this.#open.length === 0;
  }

  onRequests(bytes: Uint8Array): void {
    const referee = this.#referee;
    for (const words of this.#parser.push(bytes.slice()) as Words[]) {
      const name = nameOf(words);
      let onAnswered: Request["onAnswered"];
      if (name === "flushall") onAnswered = referee.noteInFlight("FLUSHALL in flight");
      if (name === "script flush") onAnswered = referee.noteInFlight("SCRIPT FLUSH in flight");
      if (name.startsWith("evalsha")) referee.onScriptCalled(lowerOf(words[1]));
      if (this.isIdle) this.#pipeline = [];
      this.#pipeline.push(words);
      const sentMs = referee.world.nowMs;
      const firstSentMs = name === "sherd.once" ? referee.onAttempt(textOf(words[1]), textOf(words[2])) : sentMs;
      this.#open.push({
        name,
        words,
        sentMs,
        firstSentMs,
        sessionSlot: this.#followSessionSlot(name, words),
        onAnswered,
      });
    }
  }

  /** Takes each request. A transaction uses the session of its first key. */
  #followSessionSlot(name: string, words: Words): Slot | undefined {
    const queued = this.#queued;
    if (name === "multi") this.#queued = [];
    else if (["exec", "discard", "sherd.once"].includes(name)) this.#queued = undefined;
    else queued?.push(words);
    if (name !== "sherd.once") return undefined;
    return (queued ?? [words.slice(ONCE_WORDS)]).map(firstSlotOf).find((slot) => slot !== undefined);
  }

  /** Whether the value is a message or an invalidation, which answers no request. */
  isPush(value: RespValue): boolean {
    if (value instanceof RespPush) return !CONFIRMATION.test(lowerOf(value.items[0]));
    return Array.isArray(value) && this.#hasSubscriptions && MESSAGE.test(textOf(value[0]));
  }

  /** Takes a reply that is no push. Returns the incident, if the reply is an error that needs an excuse. */
  onReply(reply: RespValue): (Incident & { readonly error: string }) | undefined {
    const request = this.#open.shift();
    if (request === undefined) return undefined;
    const { name, words, sessionSlot } = request;
    if (!(reply instanceof RespError)) {
      this.#onSuccess(request, reply);
      return undefined;
    }
    const error = reply.message;
    if (outcomeOf(error, ["faults"]) !== "unknown") request.onAnswered?.();
    if (!needsExcuse(error)) return undefined;
    const key = name.startsWith("evalsha") ? lowerOf(words[1]) : undefined;
    // A session stores the other errors, and gives them to each later attempt.
    const sentMs = isHiddenByProxy(error) ? request.sentMs : request.firstSentMs;
    const hasSessionMoved =
      sessionSlot !== undefined &&
      this.#referee.sessions.mayBeMissing(numberOf(words[1]), numberOf(words[2]), sessionSlot);
    return { ...this.#circumstancesOf({ name, sentMs }, this.#pipeline), key, error, hasSessionMoved };
  }

  /** Returns the incident of a connection that the server has closed. */
  onClosed(): Incident {
    const isSubscribed = this.#hasSubscriptions || this.#open.some(({ name }) => /^[ps]?subscribe$/.test(name));
    return { ...this.#circumstancesOf(this.#open[0], undefined), isSubscribed, anomaly: "disconnect" };
  }

  get #hasSubscriptions(): boolean {
    return this.#subscriptions.sharded + this.#subscriptions.other > 0;
  }

  #onSuccess({ name, words, sentMs, onAnswered }: Request, reply: RespValue): void {
    if (reply === "QUEUED") return;
    onAnswered?.();
    if (name === "sherd.open") {
      const { sessions, world } = this.#referee;
      const slot = slotOfKey(words[1] as Uint8Array);
      sessions.add({ id: Number(reply), base: numberOf(words[2]), slot, requestedMs: sentMs, openedMs: world.nowMs });
    }
    const script = name === "eval" ? words[1] : name === "script load" ? words[2] : undefined;
    if (script !== undefined) this.#referee.onScriptLoaded(createHash("sha1").update(script).digest("hex"));
    const family = CONFIRMATION.exec(name)?.[1];
    const items = reply instanceof RespPush ? reply.items : reply;
    if (family !== undefined && Array.isArray(items))
      this.#subscriptions[family === "s" ? "sharded" : "other"] = Number(items[2]);
  }

  #circumstancesOf(
    request: Pick<Request, "name" | "sentMs"> | undefined,
    pipeline: readonly Words[] | undefined,
  ): Circumstances {
    const { nowMs } = this.#referee.world;
    const period = { fromMs: request?.sentMs ?? nowMs, untilMs: nowMs };
    const slots = pipeline?.map(onlySlotOf);
    const known = slots?.every((slot) => slot !== undefined) === true ? slots : undefined;
    return { ...this.#place, ...period, command: request?.name, groups: this.#referee.groupsFor(known, period) };
  }
}
