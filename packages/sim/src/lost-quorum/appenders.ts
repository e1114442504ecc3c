import { latin1Bytes, type Slot } from "sherd/core/base";
import { slotOfKey } from "sherd/core/execution/commands";
import type { Argv, Seen } from "../checkers/model/index.ts";
import type { SimHost } from "../node/index.ts";
import { type Outcome, Requester } from "../workload/requester.ts";
import { type Random, Violation, type World } from "../world/index.ts";

/** With three shards, each of the first three tags is in another one. The slot of the last one keeps moving. */
export const MOVING_TAG = "m";
const CLIENTS: readonly (readonly string[])[] = [["a"], ["b"], ["c"], ["m"], ["a", "b"], ["c", "a", "b"], ["m", "c"]];
/** A list has pages after a few elements. */
const ELEMENT_BYTES = 300;
/** Some transactions also create a list that has pages from the start, so that the coordinator assigns its value id. */
const BLOB_ELEMENTS = 20;
const BLOB_EVERY = 3;
const PAUSE_MS = [1, 120] as const;
const PAUSE_AFTER_ERROR_MS = 400;

export const slotOfTag = (tag: string): Slot => slotOfKey(latin1Bytes(tag));
/** The key of the list that the client with `clientTags` has in the slot of `tag`. */
export const listKeyOf = (tag: string, clientTags: readonly string[]): string => `{${tag}}${clientTags.join("+")}`;
const elementOf = (number: number): string => `${number} `.padEnd(ELEMENT_BYTES, "x");

interface Write {
  readonly number: number;
  readonly sentMs: number;
  outcome: "acknowledged" | "refused" | "unknown";
  answeredMs: number;
}

/** What the run knows about the loss. */
export interface Loss {
  readonly atMs: number;
  /** The shards that may have owned the tag's slot have kept everything that was committed before this time. */
  keptUntilMs(tag: string): number;
  readonly areShardsComplete: boolean;
  readonly isCoordinatorComplete: boolean;
}

/** Appends consecutive numbers to its lists, one request at a time. With several lists, each request is a transaction. */
class Appender {
  isBusy = false;
  readonly #name: string;
  readonly #tags: readonly string[];
  readonly #world: World;
  readonly #random: Random;
  readonly #requester: Requester;
  readonly #writes: Write[] = [];
  #isRunning = false;

  constructor(world: World, tags: readonly string[], hosts: { hosts: readonly SimHost[] }) {
    this.#name = tags.join("+");
    this.#tags = tags;
    this.#world = world;
    this.#random = world.random.stream(`appender ${this.#name}`);
    this.#requester = new Requester(Object.assign(hosts, { world, isLimited: false }), this.#random, 0);
  }

  get writeCount(): number {
    return this.#writes.length;
  }

  isAcknowledgedSince(sinceMs: number, count: number): boolean {
    return (
      this.#writes.filter(({ sentMs, outcome }) => sentMs >= sinceMs && outcome === "acknowledged").length >= count
    );
  }

  start(): void {
    this.#isRunning = true;
    this.#next();
  }

  stop(): void {
    this.#isRunning = false;
  }

  disconnectUnlessAt(hosts: readonly SimHost[]): void {
    if (!hosts.some((host) => host === this.#requester.host)) this.#requester.close();
  }

  #keyOf(tag: string): string {
    return listKeyOf(tag, this.#tags);
  }

  #blobOf(number: number): string | undefined {
    return this.#tags.length > 1 && number % BLOB_EVERY === 0 ? `{${this.#tags[0]}}${this.#name}:${number}` : undefined;
  }

  #next(): void {
    if (!this.#isRunning || this.isBusy) return;
    this.isBusy = true;
    const number = this.#writes.length;
    const write: Write = { number, sentMs: this.#world.nowMs, outcome: "unknown", answeredMs: 0 };
    this.#writes.push(write);
    const request: Argv[] = this.#tags.map((tag) => ["rpush", this.#keyOf(tag), elementOf(number)]);
    const blob = this.#blobOf(number);
    if (blob !== undefined) request.push(["rpush", blob, ...new Array<string>(BLOB_ELEMENTS).fill(elementOf(number))]);
    this.#requester.send([request], ([outcome]) => {
      write.outcome = typeof outcome === "string" ? outcome : "acknowledged";
      write.answeredMs = this.#world.nowMs;
      if (typeof outcome === "object" && ![outcome.reply].flat().every((length) => typeof length === "number"))
        throw new Violation("only expected errors are returned", `${this.#name}: ${JSON.stringify(outcome.reply)}`);
      this.isBusy = false;
      const pauseMs = typeof outcome === "string" ? PAUSE_AFTER_ERROR_MS : this.#random.between(...PAUSE_MS);
      this.#world.after(pauseMs, () => this.#next());
    });
  }

  check(loss: Loss, read: (key: string) => readonly Seen[]): void {
    const lists = this.#tags.map((tag) => this.#checkList(tag, read(this.#keyOf(tag)), loss));
    const [first = []] = lists;
    for (const { number } of this.#writes) {
      const blob = this.#blobOf(number);
      if (blob === undefined) continue;
      // The blob is in the slot of the first list, so it shares that list's fate.
      const [elements, expected] = [read(blob), first.includes(number) ? BLOB_ELEMENTS : 0];
      if (elements.length !== expected || elements.some((element) => element !== elementOf(number)))
        throw new Violation("every value that survives is complete", `${blob} has ${elements.map(numberOf).join()}`);
    }
    if (loss.areShardsComplete && lists.some((list) => list.join() !== first.join())) {
      throw new Violation(
        "transactions are atomic unless a shard has lost entries",
        `${this.#name}: ${lists.join(" / ")}`,
      );
    }
  }

  #checkList(tag: string, elements: readonly Seen[], loss: Loss): number[] {
    const key = this.#keyOf(tag);
    const numbers = elements.map(numberOf);
    const isWritten = (number: number, at: number): boolean =>
      elements[at] === elementOf(number) && (this.#writes[number]?.outcome ?? "refused") !== "refused";
    if (!numbers.every(isWritten) || new Set(numbers).size < numbers.length)
      throw new Violation("every value that survives is complete", `${key} has ${numbers.join()}`);
    const acknowledged = this.#writes.filter(({ outcome }) => outcome === "acknowledged");
    const keptUntilMs = loss.keptUntilMs(tag);
    const early = acknowledged.filter(({ sentMs, answeredMs }) => sentMs < loss.atMs && answeredMs < keptUntilMs);
    // The coordinator answers before the shards have logged the outcome of a cross-shard batch.
    if (Number.isFinite(keptUntilMs) || !loss.isCoordinatorComplete) early.pop();
    const late = acknowledged.filter(({ sentMs }) => sentMs >= loss.atMs);
    const missing = [...early, ...late].find(({ number }) => !numbers.includes(number));
    if (missing === undefined) return numbers;
    const detail = `${key} lacks ${JSON.stringify(missing)}. The loss was at ${loss.atMs}, and its shards kept all until ${keptUntilMs}. It has ${numbers.join()}`;
    throw new Violation("a recovery loses only what no survivor has", detail);
  }
}

const numberOf = (element: Seen): number => (typeof element === "string" ? Number.parseInt(element, 10) : Number.NaN);

/** The clients of a run. */
export class Appenders {
  readonly #world: World;
  readonly #target: { hosts: readonly SimHost[] };
  readonly #all: readonly Appender[];

  constructor(world: World, hosts: readonly SimHost[]) {
    this.#world = world;
    this.#target = { hosts };
    this.#all = CLIENTS.map((tags) => new Appender(world, tags, this.#target));
  }

  get operations(): number {
    return this.#all.reduce((sum, { writeCount }) => sum + writeCount, 0);
  }

  get areIdle(): boolean {
    return this.#all.every(({ isBusy }) => !isBusy);
  }

  /** New connections go to these hosts. */
  use(hosts: readonly SimHost[]): void {
    this.#target.hosts = hosts;
  }

  /** Like `use`, but also closes the connections to other hosts. */
  moveTo(hosts: readonly SimHost[]): void {
    this.use(hosts);
    for (const client of this.#all) client.disconnectUnlessAt(hosts);
  }

  start(): void {
    for (const client of this.#all) client.start();
  }

  stop(): void {
    for (const client of this.#all) client.stop();
  }

  areServedSince(sinceMs: number, count: number): boolean {
    return this.#all.every((client) => client.isAcknowledgedSince(sinceMs, count));
  }

  /** Like `areServedSince`, for the one client that writes to exactly these tags. */
  isServedSince(tags: readonly string[], sinceMs: number, count: number): boolean {
    const client = this.#all[CLIENTS.findIndex((own) => own.join() === tags.join())] as Appender;
    return client.isAcknowledgedSince(sinceMs, count);
  }

  /** Reads all lists, and compares them with what was acknowledged. `until` runs the world. */
  check(loss: Loss, until: (what: string, isReached: () => boolean) => void): void {
    const world = this.#world;
    const dependencies = { world, hosts: this.#target.hosts, isLimited: false };
    const reader = new Requester(dependencies, world.random.stream("final reads"), 0);
    const read = (key: string): readonly Seen[] => {
      let elements: Seen | undefined;
      const take = ([outcome]: readonly Outcome[]): void => {
        if (typeof outcome === "object") elements = outcome.reply;
        else world.after(PAUSE_AFTER_ERROR_MS, ask);
      };
      const ask = (): void => reader.send([[["lrange", key, "0", "-1"]]], take);
      ask();
      until(`a read of ${key}`, () => elements !== undefined);
      if (Array.isArray(elements)) return elements;
      throw new Violation("every value that survives is complete", `${key}: ${JSON.stringify(elements)}`);
    };
    for (const client of this.#all) client.check(loss, read);
  }
}
