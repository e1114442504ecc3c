import { textOf } from "./arguments.ts";
import { Busy, errorFromReply, rejectedLoginOf, Unavailable } from "./call-errors.ts";
import type { Codec } from "./codec.ts";
import type { CommandResult, RespConnection } from "./connection.ts";
import { ClientError } from "./errors.ts";
import { MESSAGES_MAX, PING_INTERVAL_MS, RETRY_DELAY_MS_MAX, RETRY_DELAY_MS_MIN } from "./limits.ts";
import { OptionNames } from "./options.ts";
import { encodeCommand, RespError, type RespPush } from "./protocol/index.ts";
import { closedError, type Router } from "./routing/index.ts";
import { onAbort } from "./signals.ts";
import type { Address } from "./slot-map.ts";

/** Options of `Client.subscribe`. */
export interface SubscribeOptions {
  /** If true, the channel names are glob patterns (PSUBSCRIBE). */
  readonly patterns?: boolean;
  /** Aborting the signal ends the subscription. */
  readonly signal?: AbortSignal;
  /** Called after the subscription has reconnected. Messages published while it was disconnected are lost. */
  readonly onGap?: () => void;
}

export const SUBSCRIBE_OPTIONS: OptionNames<SubscribeOptions> = new OptionNames<SubscribeOptions>("SubscribeOptions", {
  patterns: true,
  signal: true,
  onGap: true,
});

/** A published message, decoded with the client's codec, and the channel to which it was published. */
export interface Message<V> {
  readonly channel: string;
  readonly message: V;
}

/**
 * An async iterator over the messages of some channels. As in Redis, delivery is at most once: the subscription
 * reconnects automatically, but messages published in the meantime are lost, which `onGap` reports.
 *
 * The subscription lasts until `close` is called or the `for await` loop exits. It buffers up to 65,536 unread
 * messages. If more arrive, it ends, and the iterator throws `Busy` after the buffered messages. It ends with `Denied`
 * if the server rejects the password or the channels when the subscription reconnects.
 *
 * @example
 * ```ts
 * await using news = await client.subscribe("news.*", { patterns: true, onGap: () => console.warn("reconnected") });
 * for await (const { channel, message } of news) console.log(channel, message);
 * ```
 */
export class Subscription<V = string> implements AsyncIterableIterator<Message<V>>, AsyncDisposable {
  readonly #router: Router;
  readonly #names: readonly string[];
  readonly #codec: Codec<V>;
  readonly #options: SubscribeOptions;
  readonly #messages: Message<V>[] = [];
  #readers: {
    readonly resolve: (next: IteratorResult<Message<V>>) => void;
    readonly reject: (error: Error) => void;
  }[] = [];
  #connection: RespConnection | undefined;
  #pingTimer: NodeJS.Timeout | undefined;
  #reconnectTimer: NodeJS.Timeout | undefined;
  #delayMs = RETRY_DELAY_MS_MIN;
  /** Selects the node to connect to. It advances with each connection attempt. */
  #nodeIndex = Math.floor(Math.random() * 1_000);
  /** Unregisters the listener from the abort signal. */
  #removeAbortListener: (() => void) | undefined;
  readonly #endWithClient = (): void => this.#end();
  #ended = false;
  #error: Error | undefined;

  private constructor(router: Router, names: readonly string[], codec: Codec<V>, options: SubscribeOptions) {
    this.#router = router;
    this.#names = names;
    this.#codec = codec;
    this.#options = options;
  }

  /** Subscribes, trying each node at most once. Resolves when a node has confirmed the subscription. */
  static async open<V>(
    router: Router,
    names: readonly string[],
    codec: Codec<V>,
    options: SubscribeOptions,
  ): Promise<Subscription<V>> {
    const subscription = new Subscription(router, names, codec, options);
    let lastError = "";
    for (const _ of router.nodes.all) {
      const result = await subscription.#subscribe();
      if (router.closed) {
        subscription.#end();
        throw closedError();
      }
      if (result instanceof RespError) throw errorFromReply(result);
      if (!(result instanceof ClientError)) {
        subscription.#removeAbortListener = options.signal && onAbort(options.signal, subscription.#endWithClient);
        if (options.signal?.aborted) subscription.#end();
        else router.destroyCallbacks.add(subscription.#endWithClient);
        return subscription;
      }
      lastError = result.message;
    }
    throw new Unavailable(lastError);
  }

  /** Resolves with the next message, and waits for one if none is buffered. */
  next(): Promise<IteratorResult<Message<V>>> {
    const message = this.#messages.shift();
    if (message !== undefined) return Promise.resolve({ done: false, value: message });
    if (this.#error !== undefined) return Promise.reject(this.#error);
    if (this.#ended) return Promise.resolve({ done: true, value: undefined });
    return new Promise((resolve, reject) => this.#readers.push({ resolve, reject }));
  }

  /** Closes the subscription. A `for await` loop calls this method when it exits early. */
  return(): Promise<IteratorResult<Message<V>>> {
    this.close();
    return Promise.resolve({ done: true, value: undefined });
  }

  /** Ends the subscription and discards unread messages. */
  close(): void {
    this.#messages.length = 0;
    this.#end();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.close();
    return Promise.resolve();
  }

  /** Connects to the next node and subscribes there. */
  #subscribe(): Promise<CommandResult> {
    const command = this.#options.patterns === true ? "PSUBSCRIBE" : "SUBSCRIBE";
    // In RESP3 the server confirms SUBSCRIBE with push messages, not with a reply. The PING after it supplies the
    // reply. If SUBSCRIBE is rejected, its error reply arrives first.
    const bytes = Buffer.concat([encodeCommand([command, ...this.#names]), encodeCommand(["PING"])]);
    // Encoding can throw, so the connection is opened only afterwards.
    const connection = this.#router.routes.open(this.#nextNode(), false, {
      resp: 3,
      onPush: (push) => this.#handlePush(push),
      onClosed: () => this.#handleDisconnect(connection),
    });
    return new Promise((resolve) =>
      connection.sendEncoded(bytes, (result) => {
        if (result instanceof ClientError) return resolve(rejectedLoginOf(result) ?? result);
        if (result instanceof RespError) connection.destroy();
        else this.#handleSubscribed(connection);
        // A node that has just started has not loaded its ACL users yet. Treat it as temporarily unavailable.
        const isLoading = result instanceof RespError && result.kind === "LOADING";
        resolve(isLoading ? new Unavailable(result.message) : result);
      }),
    );
  }

  #nextNode(): Address {
    const { all } = this.#router.nodes;
    this.#nodeIndex += 1;
    return all[this.#nodeIndex % all.length] as Address;
  }

  #handleSubscribed(connection: RespConnection): void {
    this.#connection = connection;
    this.#delayMs = RETRY_DELAY_MS_MIN;
    this.#pingTimer = setInterval(() => connection.send(["PING"], () => {}), PING_INTERVAL_MS);
    if (this.#ended) this.#end();
  }

  #handleDisconnect(connection: RespConnection): void {
    if (this.#connection !== connection) return;
    this.#connection = undefined;
    clearInterval(this.#pingTimer);
    if (!this.#ended) this.#reconnect();
  }

  #reconnect(): void {
    this.#reconnectTimer = setTimeout(() => {
      void this.#subscribe().then((result) => {
        if (this.#ended) return;
        if (result instanceof RespError) this.#end(errorFromReply(result));
        else if (result instanceof ClientError) this.#reconnect();
        else this.#options.onGap?.();
      });
    }, this.#delayMs);
    this.#delayMs = Math.min(2 * this.#delayMs, RETRY_DELAY_MS_MAX);
  }

  #handlePush({ items }: RespPush): void {
    const [kind, ...rest] = items;
    const name = textOf(kind);
    if ((name !== "message" && name !== "pmessage") || this.#ended) return;
    const [channel, payload] = rest.slice(-2);
    let message: Message<V>;
    try {
      message = { channel: textOf(channel), message: this.#codec.decode(payload as Uint8Array) };
    } catch (error) {
      this.#end(error as Error);
      return;
    }
    const reader = this.#readers.shift();
    if (reader !== undefined) reader.resolve({ done: false, value: message });
    else if (this.#messages.length < MESSAGES_MAX) this.#messages.push(message);
    else this.#end(new Busy(`The subscription was closed because ${MESSAGES_MAX} messages were unread.`));
  }

  /** Ends the subscription. Buffered messages can still be read. */
  #end(error?: Error): void {
    this.#ended = true;
    this.#error ??= error;
    clearInterval(this.#pingTimer);
    clearTimeout(this.#reconnectTimer);
    this.#connection?.destroy();
    this.#router.destroyCallbacks.delete(this.#endWithClient);
    this.#removeAbortListener?.();
    const readers = this.#readers;
    this.#readers = [];
    for (const { resolve, reject } of readers) {
      if (this.#error === undefined) resolve({ done: true, value: undefined });
      else reject(this.#error);
    }
  }
}
