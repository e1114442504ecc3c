import { concatBytes, latin1 } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import { type Random, Violation } from "../../world/index.ts";
import { ClientConnection } from "../connection.ts";
import { encode } from "../requester.ts";
import type { Command, Counters } from "./counters.ts";

const RETRY_MS = [20, 400] as const;

/** A RESP3 client that stays with one node for as long as that runs, and sends one pipeline at a time. */
export abstract class PushClient {
  readonly name: string;
  protected readonly counters: Counters;
  protected readonly random: Random;
  protected connection: ClientConnection | undefined;
  /** The name of the host of the latest connection. Each connection to a proxy may lead to another host. */
  protected hostName = "";
  protected isStopped = false;
  protected readonly isSubscriber: boolean = false;
  /** The handlers of the outstanding replies. */
  #waiting: ((reply: Reply) => void)[] = [];

  constructor(name: string, counters: Counters) {
    this.name = name;
    this.counters = counters;
    this.random = counters.world.random.stream(`push client ${name}`);
  }

  /** The commands after HELLO. If one of them fails, the client connects again. */
  protected abstract setUp(): readonly Command[];
  protected abstract onReady(): void;
  protected abstract onPush(items: readonly Reply[]): void;
  protected abstract onClosed(): void;

  start(): void {
    this.counters.world.after(this.random.between(...RETRY_MS), () => this.#connect());
  }

  stop(): void {
    this.isStopped = true;
  }

  /** `onLast` gets the last reply, before any push that follows it. */
  protected send(commands: readonly Command[], onLast: (reply: Reply, areAllOk: boolean) => void): void {
    let areAllOk = true;
    for (const at of commands.keys()) {
      this.#waiting.push((reply) => {
        areAllOk &&= reply.type !== "error";
        if (at === commands.length - 1) onLast(reply, areAllOk);
      });
    }
    this.connection?.send(concatBytes(commands.map((command) => encode(command))));
  }

  #connect(): void {
    if (this.isStopped) return;
    const { world, hosts } = this.counters;
    const host = this.random.pick(hosts);
    this.hostName = host.proxy === undefined ? host.name : `a proxy at ${world.nowMs} ms`;
    this.connection = ClientConnection.openForApplication(world, this.random, host, {
      onReply: (reply) => this.#onReply(reply),
      onBroken: () => this.#reconnect(),
      isSubscriber: this.isSubscriber,
    });
    if (this.connection === undefined) return this.start();
    // A proxy does not hide the failure of its node from a client that caches and has no library name.
    const naming: Command[] = host.proxy === undefined ? [] : [["client", "setinfo", "lib-name", "sim"]];
    this.send([["hello", "3"], ...naming, ...this.setUp()], (_, areAllOk) =>
      areAllOk ? this.onReady() : this.#reconnect(),
    );
  }

  #reconnect(): void {
    this.connection?.close();
    this.connection = undefined;
    this.#waiting = [];
    this.onClosed();
    this.start();
  }

  #onReply(reply: Reply): void {
    const [kind] = reply.type === "push" ? reply.items : [];
    if (reply.type === "push" && textOf(kind) !== "psubscribe") return this.onPush(reply.items);
    const handler = this.#waiting.shift();
    if (handler === undefined)
      throw new Violation("a request gets at most one reply", `${this.name} got an extra reply`);
    handler(reply);
  }
}

export const textOf = (reply: Reply | undefined): string => (reply?.type === "bulk" ? latin1(reply.bytes) : "");
