import { type Argv, Failure, showReply } from "../checkers/model/index.ts";
import { multi, type Program, type Received } from "../transactions/index.ts";
import type { Random, World } from "../world/index.ts";
import type { KeyState, SearchHistory, Span } from "./history.ts";
import { drawFurtherMember, type FurtherField, NUMBER_END, TAGS } from "./indexes.ts";
import type { Value } from "./values.ts";

/** All keys start with this. The first hash tag has the most keys, and moves most often. */
export const KEY_PREFIX = "doc:";
export const HASH_TAGS: readonly string[] = ["{s0}", "{s1}", "{s2}", "{s3}", "{s4}", "{s5}", "{s6}", "{s7}"];

export const PATIENCE_MS = 3_000;
/** No clock fault reaches this TTL. */
const LONG_TTL_SECONDS = "900000000";
const TTLS_MS = ["1", "30", "300", "2000"] as const;
/** With small pages, a JSON document of these sizes is inline, has pages, or has chunks. */
const PADDING_BYTES = [150, 700, 1_500] as const;

/** Commands that take effect together, and the states in which they leave their keys. */
interface Write {
  readonly commands: readonly Argv[];
  readonly states: readonly (readonly [key: string, state: KeyState])[];
}

export interface Habits {
  readonly keys: number;
  /** The most writes in one pipeline. */
  readonly pipelineMax: number;
  /** Every document gets a TTL, so that any policy may evict it. */
  readonly isEvictable: boolean;
  readonly furtherFields: readonly FurtherField[];
  /** The share of the documents that get padding. */
  readonly paddedShare: number;
}

/** Returns the span of a request, or undefined if it has been refused. */
export function spanOf(began: number, count: number, received: readonly Received[]): Span | undefined {
  const [first, last] = [received[0]?.reply, received[count - 1]];
  const failures = received.flatMap(({ reply }) => reply).filter((reply) => reply instanceof Failure);
  if (last !== undefined && failures.length === 0) return { began, ended: last.moment };
  const isRefused = last?.reply instanceof Failure && last.reply.kind !== "INDETERMINATE";
  return isRefused && (count === 1 || first === "OK") ? undefined : { began, ended: Number.POSITIVE_INFINITY };
}

/** A client that changes its own hashes and JSON documents in all the ways that an index must notice. */
export class Writer {
  readonly #name: string;
  readonly #world: World;
  readonly #random: Random;
  readonly #history: SearchHistory;
  readonly #habits: Habits;
  readonly #keys: string[];
  #serial = 0;
  #began = 0;

  constructor(name: string, world: World, history: SearchHistory, habits: Habits) {
    this.#name = name;
    this.#world = world;
    this.#random = world.random.stream(`search writer ${name}`);
    this.#history = history;
    this.#habits = habits;
    this.#keys = Array.from({ length: habits.keys }, () => this.#newKey());
  }

  #newKey(): string {
    const random = this.#random;
    const tag = HASH_TAGS[random.chance(0.4) ? 0 : random.below(HASH_TAGS.length)] as string;
    this.#serial += 1;
    const key = `${KEY_PREFIX}${random.pick(["a", "a", "b"])}:${tag}${this.#name}${this.#serial}`;
    this.#history.addKey(key);
    return key;
  }

  /** Sends one pipeline, which has each key at most once. */
  *next(): Program {
    const random = this.#random;
    const free = [...this.#keys];
    const take = (): string => free.splice(random.below(free.length), 1)[0] as string;
    const writes: Write[] = [];
    const began = this.#world.moment();
    this.#began = began;
    for (let left = 1 + random.below(this.#habits.pipelineMax); left > 0 && free.length >= 2; left -= 1)
      writes.push(random.chance(0.2) ? this.#ofTwoKeys(take(), take()) : this.#ofOneKey(take()));
    const requests = writes.map(({ commands }) => (commands.length === 1 ? commands : multi(commands)));
    const received = (yield { commands: requests.flat(), patienceMs: PATIENCE_MS })?.slice();
    if (received === undefined) return;
    for (const [at, { length }] of requests.entries())
      this.#record(writes[at] as Write, spanOf(began, length, received.splice(0, length)));
  }

  /** A write with an unknown outcome may take effect at any later time, so its keys are not used again. */
  #record({ commands, states }: Write, span: Span | undefined): void {
    const isKnown = span?.ended !== Number.POSITIVE_INFINITY;
    this.#world.coverage.count(`search: write ${span === undefined ? "refused" : isKnown ? "done" : "unknown"}`);
    if (span === undefined) return;
    this.#world.trace.event(`search writer, moments ${span.began} to ${span.ended}: ${showReply(commands)}`);
    for (const [key, state] of states) {
      this.#history.addWrite(key, { ...state, ...span, ...(!isKnown && { value: "unknown" }) });
      if (!isKnown) this.#keys[this.#keys.indexOf(key)] = this.#newKey();
    }
  }

  #ofTwoKeys(key: string, other: string): Write {
    const state = this.#history.stateOf(key);
    if (state.value === undefined || this.#random.chance(0.5)) {
      const writes = [this.#replace(key), this.#replace(other)];
      return { commands: writes.flatMap(({ commands }) => commands), states: writes.flatMap(({ states }) => states) };
    }
    const states = [[other, state] as const, [key, { value: undefined, since: this.#began }] as const];
    return { commands: [["rename", key, other]], states };
  }

  #ofOneKey(key: string): Write {
    const random = this.#random;
    const { value, since } = this.#history.stateOf(key);
    const leaving = (state: KeyState, ...commands: Argv[]): Write => ({ commands, states: [[key, state]] });
    if (value === undefined && !this.#habits.isEvictable && random.chance(0.7)) {
      const created = this.#drawValue();
      return leaving({ value: created, since }, commandOf(key, created));
    }
    const choice = random.fraction();
    if (value === undefined || choice < 0.2) return this.#replace(key);
    if (choice < 0.4) {
      const command = random.chance(0.85) ? ["del", key] : ["set", key, "text", "px", random.pick(TTLS_MS)];
      return leaving({ value: undefined, since: this.#began }, command);
    }
    const type = value === "unknown" ? random.pick(["hash", "json"] as const) : value.type;
    const { furtherFields } = this.#habits;
    const field = random.pick(["t", "n", "n", "v", ...furtherFields] as const);
    if (choice < 0.55) {
      const names = random.chance(0.3) ? ["t", "n", "v", ...furtherFields] : [field];
      const fields = [String(names.length), ...names];
      const ttl = [key, random.pick(TTLS_MS)];
      const command =
        type === "hash" && random.chance(0.7) ? ["hpexpire", ...ttl, "fields", ...fields] : ["pexpire", ...ttl];
      return leaving({ value: "unknown", since }, command);
    }
    const member = field !== "v" && random.chance(0.15) ? undefined : this.#drawMember(type, field);
    return leaving({ value: withMember(value, field, member), since }, editOf(type, key, field, member));
  }

  #replace(key: string): Write {
    const value = this.#drawValue();
    const { isEvictable } = this.#habits;
    const commands = [["del", key], commandOf(key, value), ...(isEvictable ? [["expire", key, LONG_TTL_SECONDS]] : [])];
    return { commands, states: [[key, { value: isEvictable ? "unknown" : value, since: this.#began }]] };
  }

  #drawValue(): Value {
    const random = this.#random;
    const type = random.pick(["hash", "json"] as const);
    const members: Record<string, unknown> = { v: this.#drawMember(type, "v") };
    const padding = random.chance(this.#habits.paddedShare) ? random.pick(PADDING_BYTES) : 0;
    // A hash then has an overflow page, or several leaves.
    const parts = type === "hash" && padding > 1_000 ? 10 : 1;
    for (let part = 0; part < parts && padding > 0; part += 1) members[`p${part}`] = "_".repeat(padding / parts);
    for (const field of ["t", "n", ...this.#habits.furtherFields] as const)
      if (random.chance(0.9)) members[field] = this.#drawMember(type, field);
    return { type, members };
  }

  /** Some tags and numbers are invalid. */
  #drawMember(type: Value["type"], field: "t" | "n" | "v" | FurtherField): unknown {
    const random = this.#random;
    this.#serial += 1;
    if (field === "v") return type === "hash" ? String(this.#serial) : this.#serial;
    if (field !== "t" && field !== "n") return drawFurtherMember(random, type, field, this.#serial);
    if (random.chance(0.06)) return field === "n" || type === "hash" ? "x" : 5;
    const one = (): string | number =>
      field === "n" ? random.below(2 * NUMBER_END) / 2 : random.chance(0.2) ? `uu${this.#serial}` : random.pick(TAGS);
    const several = Array.from({ length: 1 + random.below(3) }, one);
    if (type === "hash") return field === "n" ? String(several[0]) : several.join();
    return random.chance(0.5) ? several[0] : several;
  }
}

const commandOf = (key: string, { type, members }: Value): Argv =>
  type === "hash"
    ? ["hset", key, ...(Object.entries(members).flat() as string[])]
    : ["json.set", key, "$", JSON.stringify(members)];

function editOf(type: Value["type"], key: string, field: string, member: unknown): Argv {
  if (type === "hash") return member === undefined ? ["hdel", key, field] : ["hset", key, field, member as string];
  return member === undefined
    ? ["json.del", key, `$.${field}`]
    : ["json.set", key, `$.${field}`, JSON.stringify(member)];
}

function withMember(value: Value | "unknown", field: string, member: unknown): Value | "unknown" {
  if (value === "unknown") return value;
  const members = Object.entries({ ...value.members, [field]: member }).filter(([, one]) => one !== undefined);
  return { type: value.type, members: Object.fromEntries(members) };
}
