/** Sends the same commands through each interface that takes any command. */
import { once } from "node:events";
import { connect } from "node:net";
import { type Client, encodeCommand } from "@sherd/client";
import type { Redis } from "ioredis";
import { HOST } from "../redis/load.ts";
import { ReplyCounter } from "../redis/reply-counter.ts";
import type { StoreClient } from "./grpc.ts";

export type Command = readonly (string | Uint8Array)[];

export interface Channel {
  /** Returns a function that sends all commands at once. It waits for their replies, and rejects after an error. */
  prepare(commands: readonly Command[]): () => Promise<unknown>;
  close(): void;
}

/** The console's page splits its commands into messages of this size too. */
const MESSAGE_BYTES = 128 * 1024;

/** Sends encoded commands and only counts the replies, so that it takes little CPU time from the servers. */
class Pipeline implements Channel {
  readonly close: () => void;
  readonly #write: (bytes: Uint8Array) => void;
  #replies = new ReplyCounter();
  #expected = 0;
  #settle: (error: string | undefined) => void = () => undefined;

  constructor(write: (bytes: Uint8Array) => void, close: () => void) {
    this.#write = write;
    this.close = close;
  }

  prepare(commands: readonly Command[]): () => Promise<void> {
    const bytes = Buffer.concat(commands.map(encodeCommand));
    return () =>
      new Promise((resolve, reject) => {
        this.#replies = new ReplyCounter();
        this.#expected = commands.length;
        this.#settle = (error) => (error === undefined ? resolve() : reject(new Error(error)));
        if (commands.length === 0) resolve();
        else this.#write(bytes);
      });
  }

  onData(bytes: Uint8Array): void {
    this.#replies.take(bytes, bytes.length);
    const { count, refusal } = this.#replies;
    if (count >= this.#expected) this.#settle(refusal === "null" ? undefined : refusal?.split("\r")[0]);
  }

  onClose(): void {
    this.#settle("the connection was closed");
  }
}

export async function respChannel(port: number): Promise<Channel> {
  const socket = connect({ host: HOST, port, noDelay: true });
  await once(socket, "connect");
  const pipeline = new Pipeline(
    (bytes) => socket.write(bytes),
    () => socket.destroy(),
  );
  socket.on("data", (bytes: Buffer) => pipeline.onData(bytes));
  for (const event of ["error", "close"]) socket.on(event, () => pipeline.onClose());
  return pipeline;
}

export async function consoleChannel(httpPort: number): Promise<Channel> {
  const socket = new WebSocket(`ws://${HOST}:${httpPort}/console/api/resp`, "resp");
  socket.binaryType = "arraybuffer";
  await new Promise((resolve, reject) => {
    socket.addEventListener("open", resolve);
    socket.addEventListener("error", () => reject(new Error("the console has refused the WebSocket")));
  });
  const write = (bytes: Uint8Array): void => {
    for (let at = 0; at < bytes.length; at += MESSAGE_BYTES) socket.send(bytes.slice(at, at + MESSAGE_BYTES));
  };
  const pipeline = new Pipeline(write, () => socket.close());
  socket.addEventListener("message", ({ data }) => pipeline.onData(new Uint8Array(data as ArrayBuffer)));
  socket.addEventListener("close", () => pipeline.onClose());
  return pipeline;
}

/** The library's owner closes it. */
const calling = (call: (command: Command) => Promise<unknown>): Channel => ({
  prepare: (commands) => () => Promise.all(commands.map(call)),
  close: () => undefined,
});

export const clientChannel = (client: Client): Channel => calling((command) => client.command(command));

export const ioredisChannel = (redis: Redis): Channel =>
  calling(([name, ...args]) => redis.call(name as string, args as (string | Buffer)[]));

export const grpcChannel = (store: StoreClient): Channel =>
  calling((command) => store.call("Command", { words: command.map((word) => Buffer.from(word)) }));
