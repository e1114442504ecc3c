import type { Socket } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { dial, READ_BUFFER_BYTES } from "./dial.ts";
import { ClientError, type Outcome, UnconfirmedServer } from "./errors.ts";
import { isHost } from "./host.ts";
import {
  CONNECT_TIMEOUT_MS,
  INFLIGHT_MAX,
  LARGE_WRITE_BYTES,
  LARGE_WRITE_EXTRA_MS,
  LARGE_WRITE_EXTRA_MS_MAX,
  REPLY_TIMEOUT_MS,
  UNSENT_BYTES_MAX,
} from "./limits.ts";
import {
  encodeCommand,
  RespError,
  RespProtocolError,
  RespPush,
  RespReplyParser,
  type RespValue,
  shareClasses,
} from "./protocol/index.ts";
import { extensionMsOf, Timer } from "./timer.ts";

/** Sends a command and resolves with its reply. */
export type Ask = (command: readonly string[]) => Promise<RespValue>;
/** Resolves with the reason why the server is not the expected one, or with undefined if it is. */
export type IdentityCheck = (ask: Ask) => Promise<string | undefined>;

/** Options of {@link RespConnection}. */
export interface RespConnectionOptions {
  readonly host: string;
  readonly port: number;
  /**
   * Enables TLS. The options are passed to `tls.connect`: `ca` verifies the server, and `cert` and `key` are for mutual
   * TLS. An empty object uses Node's default certificate authorities. By default the connection is not encrypted.
   */
  readonly tls?: ConnectionOptions | undefined;
  /**
   * The password with which the connection authenticates before its first command. If the server rejects it, the
   * connection closes with SHERD_CLIENT_HANDSHAKE. Without a password, the connection is the server's default user.
   */
  readonly password?: string | undefined;
  /** The user that `password` belongs to. The default is `default`. */
  readonly username?: string | undefined;
  /** The database to select. The default is 0. If SELECT fails, the connection closes with SHERD_CLIENT_HANDSHAKE. */
  readonly database?: number | undefined;
  /** The protocol version. Version 3 is negotiated with `HELLO 3`. The default is 2, which sends no HELLO. */
  readonly resp?: 2 | 3;
  /**
   * Runs after the handshake, before any other command is written. If it fails, the connection closes with
   * SHERD_CLIENT_CONNECT, as if nothing listened at the address.
   */
  readonly checkIdentity?: IdentityCheck | undefined;
  /** Timeout for connecting and for the handshake, in milliseconds. The default is 5,000. */
  readonly connectTimeoutMs?: number;
  /**
   * The connection closes if commands are in flight and no reply arrives for this many milliseconds. The default is
   * 15,000. Commands of 1 MiB or more get one extra second per MiB, up to a minute.
   */
  readonly replyTimeoutMs?: number;
  /** The first command may take this many milliseconds from the start, despite the two timeouts above. The default is 0. */
  readonly graceMs?: number;
  /** A separate timeout for the TCP handshake alone, in milliseconds. By default there is none. */
  readonly dialTimeoutMs?: number;
  /** Maximum number of commands in flight. Further commands fail with SHERD_CLIENT_BUSY. The default is 4,096. */
  readonly inflightMax?: number;
  /** Maximum bytes in the send buffer. Further commands fail with SHERD_CLIENT_BUSY. The default is 64 MiB. */
  readonly unsentBytesMax?: number;
  /** Called for each RESP3 push message. */
  readonly onPush?: (push: RespPush) => void;
  /** Called once when the connection has closed, after all pending commands have been failed. */
  readonly onClosed?: (reason: ClientError) => void;
}

/** The result of a command: the server's reply, which can be a `RespError`, or a `ClientError` if there is no reply. */
export type CommandResult = RespValue | ClientError;
/** Receives the result of a command. It is called exactly once per command. */
export type ResultHandler = (result: CommandResult) => void;

type State = "connecting" | "open" | "closed";

/** Replaces a handler in the queue after the handler was called. */
const ALREADY_CALLED: ResultHandler = () => {};

/**
 * One pipelined connection to one node. Commands can be sent before the connection is open and without waiting for
 * earlier replies; replies arrive in command order. Commands sent in the same event-loop iteration are combined into
 * one socket write.
 *
 * Every command completes exactly once. `inflightMax`, `unsentBytesMax` and the two timeouts bound memory and waiting
 * time. The connection never reconnects.
 *
 * @example
 * ```ts
 * const connection = await RespConnection.open({ host: "127.0.0.1", port: 6379 });
 * connection.send(["SET", "greeting", "hello"], (result) => console.log(result)); // "OK"
 * await connection.call(["STRLEN", "greeting"]); // 5
 * connection.close();
 * ```
 */
export class RespConnection implements AsyncDisposable {
  readonly host: string;
  readonly port: number;
  readonly #options: RespConnectionOptions;
  /** The number of handshake commands (HELLO, AUTH, SELECT) without a reply. `whenOpen` resolves once all succeed. */
  #handshakeCommands: number;
  readonly #socket: Socket;
  readonly #parser: RespReplyParser = new RespReplyParser();
  readonly #inflightMax: number;
  readonly #unsentBytesMax: number;
  readonly #replyTimeoutMs: number;
  #state: State = "connecting";
  #closeReason: ClientError | undefined;
  #pending: ResultHandler[] = [];
  /** The next reply belongs to `#pending[#firstPending]`. The entries before it have completed. */
  #firstPending = 0;
  /** The commands that have not been written to the socket yet. */
  #unwritten: Uint8Array[] = [];
  #unwrittenBytes = 0;
  #isWriteScheduled = false;
  #lastReplyMs = 0;
  /** The reply timeout starts no earlier than this, because a large command takes time to send and to replicate. */
  #largeWriteUntilMs = 0;
  #graceUntilMs: number;
  /** The reply timeout that was last extended. */
  #extendedDueMs = 0;
  #replyTimer: Timer | undefined;
  #connectTimer: Timer;
  readonly #openWaiters: { resolve: () => void; reject: (error: ClientError) => void }[] = [];
  #closeWhenIdle = false;
  readonly #closeWaiters: (() => void)[] = [];

  /** Starts to connect, and returns at once. To wait for the connection, use {@link RespConnection.open} instead. */
  constructor(options: RespConnectionOptions) {
    this.host = isHost(options.host) ? options.host : "(invalid host)";
    this.port = options.port;
    this.#options = options;
    this.#inflightMax = options.inflightMax ?? INFLIGHT_MAX;
    this.#unsentBytesMax = options.unsentBytesMax ?? UNSENT_BYTES_MAX;
    this.#replyTimeoutMs = options.replyTimeoutMs ?? REPLY_TIMEOUT_MS;
    this.#graceUntilMs = performance.now() + (options.graceMs ?? 0);
    this.#connectTimer = this.#mustOpenWithin(options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS);
    this.#socket = dial(options, (chunk) => this.#read(chunk));
    this.#socket.on(options.tls === undefined ? "connect" : "secureConnect", () => this.#connected());
    this.#socket.on("error", (cause: Error & { readonly reason?: unknown }) => {
      // For a TLS error, `reason` is a short description, whereas `message` is a raw OpenSSL error string.
      this.#closeWith(this.#socketError(typeof cause.reason === "string" ? cause.reason : cause.message, cause));
    });
    this.#socket.on("close", () => this.#closeWith(this.#socketError("the peer closed the connection")));
    const handshake = handshakeOf(options);
    this.#handshakeCommands = handshake.length;
    for (const command of handshake) this.send(command, (result) => this.#handleHandshakeReply(result));
  }

  /** Connects, and resolves when the handshake has finished. Rejects with a `ClientError`. */
  static async open(options: RespConnectionOptions): Promise<RespConnection> {
    const connection = new RespConnection(options);
    await connection.whenOpen();
    return connection;
  }

  /** True once the connection has closed, for any reason. */
  get closed(): boolean {
    return this.#state === "closed";
  }

  /** True if the connection accepts commands. While it is still connecting, it buffers them. */
  get usable(): boolean {
    return this.#state !== "closed" && !this.#closeWhenIdle;
  }

  /** True if the socket is connected and the connection accepts commands. */
  get open(): boolean {
    return this.#state === "open" && !this.#closeWhenIdle;
  }

  /** The number of commands that have no reply yet. */
  get inflight(): number {
    return this.#pending.length - this.#firstPending;
  }

  /** Resolves when the connection is open. Rejects with a `ClientError` if it closes first. */
  whenOpen(): Promise<void> {
    if (this.#state === "open") return Promise.resolve();
    if (this.#closeReason !== undefined) return Promise.reject(this.#closeReason);
    return new Promise((resolve, reject) => this.#openWaiters.push({ resolve, reject }));
  }

  /**
   * Sends a command. Strings are encoded as UTF-8. `done` is called exactly once, and always asynchronously.
   *
   * @throws TypeError if an argument is neither a string nor bytes. `done` is then not called.
   */
  send(args: readonly (string | Uint8Array)[], done: ResultHandler): void {
    this.sendEncoded(encodeCommand(args), done);
  }

  /** Like `send`, for a command that is already RESP-encoded. The bytes must not change until `done` is called. */
  sendEncoded(command: Uint8Array, done: ResultHandler): void {
    const rejection = this.#rejectionFor(1, command.length);
    if (rejection === undefined) this.#enqueue(command, done);
    else queueMicrotask(() => done(rejection));
  }

  /**
   * Like `sendEncoded`, for a group of commands that are sent back to back. The connection accepts either all of them
   * or none. `done` is called once for each command.
   *
   * @example
   * ```ts
   * const commands = [["MULTI"], ["INCR", "visits"], ["EXEC"]].map(encodeCommand);
   * connection.sendEncodedTogether(commands, (result) => console.log(result)); // "OK", "QUEUED", [1]
   * ```
   */
  sendEncodedTogether(commands: readonly Uint8Array[], done: ResultHandler): void {
    const bytes = commands.reduce((sum, command) => sum + command.length, 0);
    const rejection = this.#rejectionFor(commands.length, bytes);
    for (const command of commands) {
      if (rejection === undefined) this.#enqueue(command, done);
      else queueMicrotask(() => done(rejection));
    }
  }

  /** The promise form of `send`. An error reply resolves as a `RespError`; only a `ClientError` rejects. */
  call(args: readonly (string | Uint8Array)[]): Promise<RespValue> {
    return new Promise((resolve, reject) => {
      this.send(args, (result) => (result instanceof ClientError ? reject(result) : resolve(result)));
    });
  }

  /** Stops accepting commands, and closes the connection once the pending ones have completed. */
  close(): void {
    this.#closeWhenIdle = true;
    if (this.inflight === 0) this.destroy();
  }

  /** Calls `close` at the end of an `await using` block, and waits until the connection has closed. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
    if (!this.closed) await new Promise<void>((resolve) => this.#closeWaiters.push(resolve));
  }

  /** Closes the connection immediately. Pending commands fail with SHERD_CLIENT_CLOSED. */
  destroy(): void {
    this.#closeWith(
      this.#error("SHERD_CLIENT_CLOSED", `The application has closed the connection to ${this.#name}.`, "unknown"),
    );
  }

  /** Returns the error to fail with if the connection cannot accept this many more commands and bytes. */
  #rejectionFor(commands: number, bytes: number): ClientError | undefined {
    if (this.#state === "closed" || this.#closeWhenIdle) {
      const reason =
        this.#closeReason ?? this.#error("SHERD_CLIENT_CLOSED", `The connection to ${this.#name} is closing.`);
      return reason.withOutcome("not-done");
    }
    const unsent = this.#unwrittenBytes + this.#socket.writableLength;
    const { inflight } = this;
    // A command or a group that exceeds a limit by itself could otherwise never be sent. Such a group counts as one
    // command, and any number of bytes is accepted while the send buffer is empty.
    const counted = commands > this.#inflightMax ? 1 : commands;
    if (inflight + counted <= this.#inflightMax && (unsent === 0 || unsent + bytes <= this.#unsentBytesMax)) return;
    return this.#error("SHERD_CLIENT_BUSY", `${inflight} commands are in flight and ${unsent} bytes are unsent.`);
  }

  #enqueue(command: Uint8Array, done: ResultHandler): void {
    if (this.inflight === 0) this.#startReplyTimer();
    this.#pending.push(done);
    this.#unwritten.push(command);
    this.#unwrittenBytes += command.length;
    if (this.#state === "open") this.#scheduleWrite();
  }

  get #name(): string {
    return `${this.host}:${this.port}`;
  }

  #error(code: ClientError["code"], detail: string, outcome: Outcome = "not-done", cause?: unknown): ClientError {
    return new ClientError(code, outcome, detail, { cause });
  }

  #socketError(detail: string, cause?: unknown): ClientError {
    if (this.#state === "connecting")
      return this.#error("SHERD_CLIENT_CONNECT", `${this.#name}: ${detail}.`, "not-done", cause);
    return this.#error("SHERD_CLIENT_LOST", `${this.#name}: ${detail}.`, "unknown", cause);
  }

  #mustOpenWithin(usualMs: number): Timer {
    const timeoutMs = Math.max(usualMs, Math.ceil(this.#graceUntilMs - performance.now()));
    const dueMs = performance.now() + timeoutMs;
    const giveUp = (): void =>
      this.#closeWith(this.#error("SHERD_CLIENT_CONNECT", `${this.#name} did not answer within ${timeoutMs} ms.`));
    return new Timer(() => {
      const extensionMs = extensionMsOf(performance.now() - dueMs, timeoutMs);
      if (extensionMs > 0) this.#connectTimer = new Timer(giveUp, extensionMs);
      else giveUp();
    }, timeoutMs);
  }

  #connected(): void {
    if (this.#options.checkIdentity === undefined) this.#state = "open";
    if (this.#handshakeCommands === 0) return this.#handshakeEnded();
    if (this.#state === "open" && !this.#isSelecting) return this.#writeBuffered();
    const handshake = Buffer.concat(this.#unwritten.splice(0, this.#handshakeCommands));
    this.#unwrittenBytes -= handshake.length;
    this.#socket.write(handshake);
  }

  /** Commands wait for the reply to SELECT. If it failed, Redis would run them in database 0. */
  get #isSelecting(): boolean {
    return this.#handshakeCommands > 0 && (this.#options.database ?? 0) !== 0;
  }

  #handleHandshakeReply(result: CommandResult): void {
    if (result instanceof ClientError) return; // The connection has closed, which already failed all waiters.
    if (result instanceof RespError) {
      const reply = withoutPassword(result, this.#options.password);
      this.#closeWith(this.#error("SHERD_CLIENT_HANDSHAKE", `${this.#name}: ${reply.message}.`, "unknown", reply));
      return;
    }
    this.#handshakeCommands -= 1;
    if (this.#handshakeCommands === 0) this.#handshakeEnded();
  }

  #handshakeEnded(): void {
    const { checkIdentity } = this.#options;
    if (checkIdentity === undefined) return this.#opened();
    // A busy server gets as long as for any reply. A connection for blocking commands has no such limit of its own.
    this.#connectTimer.cancel();
    this.#connectTimer = this.#mustOpenWithin(Math.min(this.#replyTimeoutMs, REPLY_TIMEOUT_MS));
    const fail = (cause: Error): void => this.#closeWith(this.#socketError(cause.message, cause));
    checkIdentity((command) => this.#askAhead(command)).then(
      (problem) => (problem === undefined ? this.#opened() : fail(new UnconfirmedServer(problem))),
      fail,
    );
  }

  /** Sends a command ahead of those that wait for the connection to open. */
  #askAhead(command: readonly string[]): Promise<RespValue> {
    return new Promise((resolve, reject) => {
      if (this.#closeReason !== undefined) return reject(this.#closeReason);
      const done: ResultHandler = (result) => (result instanceof ClientError ? reject(result) : resolve(result));
      if (this.inflight === 0) this.#startReplyTimer();
      this.#pending.splice(this.#pending.length - this.#unwritten.length, 0, done);
      this.#socket.write(encodeCommand(command));
    });
  }

  #opened(): void {
    if (this.#state === "closed") return;
    this.#state = "open";
    this.#connectTimer.cancel();
    for (const waiter of this.#openWaiters.splice(0)) waiter.resolve();
    this.#writeBuffered();
  }

  #scheduleWrite(): void {
    if (this.#isWriteScheduled) return;
    this.#isWriteScheduled = true;
    queueMicrotask(() => this.#writeBuffered());
  }

  #writeBuffered(): void {
    this.#isWriteScheduled = false;
    const parts = this.#unwritten;
    if (parts.length === 0 || this.#state !== "open" || this.#isSelecting) return;
    const bytes = parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts, this.#unwrittenBytes);
    this.#unwritten = [];
    this.#unwrittenBytes = 0;
    this.#socket.write(bytes);
    if (bytes.length < LARGE_WRITE_BYTES) return;
    const extraMs = Math.min((bytes.length / LARGE_WRITE_BYTES) * LARGE_WRITE_EXTRA_MS, LARGE_WRITE_EXTRA_MS_MAX);
    this.#largeWriteUntilMs = Math.max(this.#largeWriteUntilMs, performance.now() + extraMs);
  }

  #read(chunk: Uint8Array): void {
    if (this.#state === "closed") return;
    let replies: RespValue[];
    try {
      replies = this.#parser.push(chunk);
    } catch (error) {
      if (!(error instanceof RespProtocolError)) throw error;
      this.#closeWith(this.#error("SHERD_CLIENT_PROTOCOL", `${this.#name}: ${error.message}.`, "unknown", error));
      return;
    }
    // A large reply that is still arriving also shows that the node is alive.
    if (replies.length > 0 || chunk.length === READ_BUFFER_BYTES) this.#lastReplyMs = performance.now();
    if (replies.length === 0) return;
    for (const reply of replies) {
      if (reply instanceof RespPush) this.#options.onPush?.(reply);
      else if (!this.#completeNext(reply)) return;
    }
    if (this.#closeWhenIdle && this.inflight === 0) this.destroy();
  }

  /** Passes a reply to the oldest pending command. Returns false if the connection is closed afterwards. */
  #completeNext(reply: RespValue): boolean {
    if (this.inflight <= (this.#state === "connecting" ? this.#unwritten.length : 0)) {
      this.#closeWith(this.#error("SHERD_CLIENT_PROTOCOL", `${this.#name} sent an unsolicited reply.`, "unknown"));
      return false;
    }
    const done = this.#pending[this.#firstPending] as ResultHandler;
    // Drop the handler now, so that what it references (such as the command's bytes) is freed before the queue shrinks.
    this.#pending[this.#firstPending] = ALREADY_CALLED;
    this.#firstPending += 1;
    if (this.#firstPending === this.#pending.length) {
      this.#pending.length = 0;
      this.#firstPending = 0;
    } else if (this.#firstPending >= this.#inflightMax) {
      this.#pending = this.#pending.slice(this.#firstPending);
      this.#firstPending = 0;
    }
    if (this.#state === "open" && this.#handshakeCommands === 0) this.#graceUntilMs = 0;
    done(reply);
    return this.#state !== "closed";
  }

  /** Starts the reply timeout. The connection has a single timer, because a timer costs more than a command. */
  #startReplyTimer(): void {
    this.#largeWriteUntilMs = 0;
    this.#lastReplyMs = performance.now();
    this.#replyTimer ??= new Timer(() => this.#checkReplyTimeout(), this.#replyTimeoutMs);
  }

  #checkReplyTimeout(): void {
    this.#replyTimer = undefined;
    if (this.inflight === 0 || this.#state === "closed") return;
    const dueMs = Math.max(this.#lastReplyMs, this.#largeWriteUntilMs) + this.#replyTimeoutMs;
    let leftMs = Math.max(dueMs, this.#graceUntilMs) - performance.now();
    if (leftMs <= 0 && this.#extendedDueMs !== dueMs) {
      this.#extendedDueMs = dueMs;
      leftMs = extensionMsOf(-leftMs, this.#replyTimeoutMs);
    }
    if (leftMs > 0) {
      // A reply can end the grace period early, so the next check is at most one timeout away.
      this.#replyTimer = new Timer(() => this.#checkReplyTimeout(), Math.min(leftMs, this.#replyTimeoutMs));
      return;
    }
    const detail = `${this.#name} sent no reply for ${this.#replyTimeoutMs} ms, with ${this.inflight} commands in flight.`;
    this.#closeWith(this.#error("SHERD_CLIENT_TIMEOUT", detail, "unknown"));
  }

  #closeWith(reason: ClientError): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#closeReason = reason;
    this.#connectTimer.cancel();
    this.#replyTimer?.cancel();
    this.#socket.destroy();
    // The commands at the tail of the queue were never written to the socket, so they certainly had no effect.
    const pending = this.#pending.slice(this.#firstPending);
    const sent = pending.length - this.#unwritten.length;
    this.#pending = [];
    this.#firstPending = 0;
    this.#unwritten = [];
    this.#unwrittenBytes = 0;
    for (const waiter of this.#openWaiters.splice(0)) waiter.reject(reason);
    pending.forEach((done, at) => {
      done(reason.withOutcome(at < sent ? "unknown" : "not-done"));
    });
    for (const resolve of this.#closeWaiters.splice(0)) resolve();
    this.#options.onClosed?.(reason);
  }
}

function handshakeOf({ resp, username = "default", password, database = 0 }: RespConnectionOptions): string[][] {
  const handshake: string[][] = [];
  if (resp === 3) handshake.push(["HELLO", "3", ...(password === undefined ? [] : ["AUTH", username, password])]);
  else if (password !== undefined) handshake.push(["AUTH", username, password]);
  if (database !== 0) handshake.push(["SELECT", String(database)]);
  return handshake;
}

/** A server that does not know AUTH or HELLO, or one of their arguments, quotes them in its error. */
function withoutPassword(reply: RespError, password: string | undefined): RespError {
  if (!password) return reply;
  let message = reply.message.replace(/, with args beginning with.*/s, "");
  for (const quote of "'`\"") message = message.replaceAll(quote + password + quote, "(redacted)");
  return new RespError(message);
}

shareClasses({ RespConnection });
