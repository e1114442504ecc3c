import { concatBytes } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import type { SimHost } from "../node/index.ts";
import { ClientConnection, encode } from "../workload/index.ts";
import type { Random, World } from "../world/index.ts";
import { CHANNEL, type Ledger, type Message } from "./ledger.ts";

type Command = readonly [string, ...string[]];

const THINK_MS = [1, 80] as const;
const RETRY_MS = [20, 400] as const;
const ATTEMPTS_MAX = 4;
/** The keys never exist, so other workloads do not see them. They are in different shards if there are several. */
const KEYS = ["{a}published", "{b}published"] as const;
const SCRIPT = `for _, key in ipairs(KEYS) do redis.call('del', key) end
  for at = 2, #ARGV do redis.call(ARGV[1], '${CHANNEL}', ARGV[at]) end return 1`;
/** This script uses the result of its last PUBLISH, and so runs on the coordinator. */
const COUNTING_SCRIPT = `local count for _, key in ipairs(KEYS) do redis.call('del', key) end
  for at = 2, #ARGV do count = redis.call(ARGV[1], '${CHANNEL}', ARGV[at]) end return count`;

/** Commands whose last reply acknowledges the messages. */
interface Publication {
  readonly commands: readonly Command[];
  readonly messages: readonly Message[];
  /** The messages that each attempt publishes again. */
  readonly repeated: readonly Message[];
}

/**
 * Publishes in all the ways that there are. It numbers some requests in its own session, hangs up before some of their
 * replies, and repeats them through another node.
 */
export class Publisher {
  readonly #name: string;
  readonly #world: World;
  readonly #hosts: readonly SimHost[];
  readonly #ledger: Ledger;
  readonly #random: Random;
  /** The proxy numbers and repeats the requests instead. */
  readonly #usesProxy: boolean;
  #host: SimHost | undefined;
  #connection: ClientConnection | undefined;
  #onReply: (reply: Reply | undefined) => void = () => {};
  /** Returns the connection's last message of PUBLISH, unless its proxy has moved since. */
  #lastPublished: (() => Message | undefined) | undefined;
  #session: string | undefined;
  #sequence = 1;
  #count = 0;
  #isStopped = false;

  constructor(name: string, world: World, hosts: readonly SimHost[], ledger: Ledger, usesProxy = false) {
    this.#usesProxy = usesProxy;
    this.#name = name;
    this.#world = world;
    this.#hosts = hosts;
    this.#ledger = ledger;
    this.#random = world.random.stream(`publisher ${name}`);
  }

  start(): void {
    this.#later(THINK_MS, () => this.#next());
  }

  stop(): void {
    this.#isStopped = true;
  }

  #later(ms: readonly [number, number], then: () => void): void {
    this.#world.after(this.#random.between(...ms), () => {
      if (this.#isStopped) return;
      if (this.#connect()) then();
      else this.#later(RETRY_MS, then);
    });
  }

  #connect(): boolean {
    if (this.#random.chance(0.02)) this.#hangUp();
    if (this.#connection !== undefined) return true;
    this.#host = this.#random.pick(this.#hosts);
    this.#connection = ClientConnection.openForApplication(this.#world, this.#random, this.#host, {
      isDirect: !this.#usesProxy,
      onReply: (reply) => this.#onReply(reply),
      onBroken: () => this.#hangUp(),
    });
    return this.#connection !== undefined;
  }

  #hangUp(): void {
    this.#connection?.close();
    this.#connection = undefined;
    this.#lastPublished = undefined;
    this.#onReply(undefined);
  }

  /** `done` gets the last reply, or nothing if the connection has ended, and then all replies that have arrived. */
  #send(commands: readonly Command[], done: (reply: Reply | undefined, all: readonly Reply[]) => void): void {
    const all: Reply[] = [];
    this.#onReply = (reply) => {
      if (reply !== undefined && all.push(reply) < commands.length) return;
      this.#onReply = () => {};
      done(reply, all);
    };
    this.#connection?.send(concatBytes(commands.map((command) => encode(command))));
  }

  #next(): void {
    if (!this.#usesProxy && this.#session === undefined && this.#random.chance(0.3)) return this.#openSession();
    if (this.#session !== undefined && this.#random.chance(0.3)) {
      this.#sequence += 1;
      return this.#attempt(this.#onShards(["sherd.once", this.#session, `${this.#sequence}`, `${this.#sequence}`]), 1);
    }
    if (this.#random.chance(0.25)) return this.#sendAmongWrites();
    const publication = this.#random.chance(0.4) ? this.#withoutKeys() : this.#onShards([]);
    if (this.#usesProxy) for (const message of publication.repeated) message.copiesMax = Number.POSITIVE_INFINITY;
    this.#send(publication.commands, (reply) => {
      acknowledge(publication, reply);
      this.start();
    });
  }

  /** Sends a pipeline of a write, a PUBLISH, and a script whose message must not overtake that one. */
  #sendAmongWrites(): void {
    const first = this.#message(true);
    const previous = this.#lastPublished;
    const second = {
      ...this.#message(false),
      publishingHost: this.#usesProxy ? undefined : this.#host,
      get afterOtherSource() {
        return previous?.();
      },
    };
    if (this.#usesProxy) first.copiesMax = Number.POSITIVE_INFINITY;
    this.#ledger.messages.set(second.text, second);
    const key = this.#random.pick(KEYS);
    const commands: Command[] = [
      ["del", key],
      ["publish", CHANNEL, first.text],
      ["eval", SCRIPT, "1", key, "publish", second.text],
    ];
    this.#send(commands, (_, replies) => {
      for (const [at, message] of [first, second].entries())
        acknowledge({ commands, messages: [message], repeated: [] }, replies[at + 1]);
      this.start();
    });
  }

  #openSession(): void {
    this.#sequence += 1_000;
    this.#send([["sherd.open", KEYS[0], `${this.#sequence}`]], (reply) => {
      if (reply?.type === "integer") this.#session = `${reply.value}`;
      this.start();
    });
  }

  #attempt(publication: Publication, attempt: number): void {
    let isOver = false;
    this.#send(publication.commands, (reply) => {
      isOver = true;
      if (acknowledge(publication, reply)) {
        if (attempt > 1) this.#world.coverage.count("message acknowledged by a retry");
        return this.start();
      }
      const hasSessionFailed = reply?.type === "error" && reply.kind.startsWith("SESSION");
      if (hasSessionFailed || attempt === ATTEMPTS_MAX) {
        this.#session = undefined;
        return this.start();
      }
      for (const message of publication.repeated) message.copiesMax += 1;
      this.#hangUp();
      this.#later(RETRY_MS, () => this.#attempt(publication, attempt + 1));
    });
    if (attempt === 1 && this.#random.chance(0.4))
      this.#world.after(this.#random.between(0, 6), () => void (isOver || this.#hangUp()));
  }

  #message(byPublish: boolean): Message {
    this.#count += 1;
    const previous = byPublish ? this.#lastPublished : undefined;
    const message = {
      text: `${this.#name}:${this.#count}`,
      sentMs: this.#world.nowMs,
      get after() {
        return previous?.();
      },
      copiesMax: 1,
      isAcknowledged: false,
    };
    const proxy = this.#usesProxy ? this.#host?.proxy : undefined;
    const nodeChanges = proxy?.nodeChanges;
    if (byPublish) this.#lastPublished = () => (proxy?.nodeChanges === nodeChanges ? message : undefined);
    this.#ledger.messages.set(message.text, message);
    return message;
  }

  #verb(): string {
    return this.#random.pick(["publish", "spublish"]);
  }

  #withoutKeys(): Publication {
    const messages = [this.#message(true)];
    if (this.#random.chance(0.3)) messages.push(this.#message(true));
    const commands = messages.map(({ text }): Command => [this.#verb(), CHANNEL, text]);
    return {
      commands: commands.length === 1 ? commands : [["multi"], ...commands, ["exec"]],
      messages,
      repeated: messages,
    };
  }

  /** `once` is empty, or SHERD.ONCE with its numbers. */
  #onShards(once: readonly string[]): Publication {
    const numbered = (command: Command): Command => [...once, ...command] as unknown as Command;
    const keys = this.#random.chance(0.3) ? KEYS : [once.length > 0 ? KEYS[0] : this.#random.pick(KEYS)];
    const kind = this.#random.pick(["script", "script in EXEC", "PUBLISH in EXEC", "both in EXEC"]);
    const count = kind === "PUBLISH in EXEC" ? 0 : 1 + this.#random.below(3);
    const messages = Array.from({ length: count }, () => this.#message(false));
    const script: Command = [
      "eval",
      this.#random.chance(0.2) ? COUNTING_SCRIPT : SCRIPT,
      `${keys.length}`,
      ...keys,
      this.#verb(),
      ...messages.map(({ text }) => text),
    ];
    if (kind === "script") return { commands: [numbered(script)], messages, repeated: [] };
    const repeated = kind === "script in EXEC" ? [] : [this.#message(false)];
    const commands: Command[] = [
      ["multi"],
      count > 0 ? script : [this.#random.pick(["del", "exists"]), ...keys],
      ...repeated.map(({ text }): Command => [this.#verb(), CHANNEL, text]),
      numbered(["exec"]),
    ];
    return { commands, messages: [...messages, ...repeated], repeated };
  }
}

function acknowledge({ messages }: Publication, reply: Reply | undefined): boolean {
  const replies = reply?.type === "array" ? reply.items : [reply];
  const isSuccess = replies.every((one) => one?.type === "integer");
  if (isSuccess) for (const message of messages) message.isAcknowledged = true;
  return isSuccess;
}
