import { encodeCommand, RespError, RespReplyParser, type RespValue } from "@sherd/client/protocol";
import type { Permissions } from "../../model/api.ts";
import { latin1, utf8Bytes } from "../../model/bytes.ts";
import { type Caller, type Command, ReplyTooLarge } from "../../model/commands.ts";

/** A node waits 2 s for the others, so a reply that takes this long means that the node itself does not answer. */
const REQUEST_MS_MAX = 6_000;
/**
 * A node fails a command after 10 s, unless a long command holds it up. A connection may also be dead without notice.
 */
const REPLY_MS_MAX = 30_000;
/** The node accepts no larger WebSocket message. */
const MESSAGE_BYTES_MAX = 256 * 1024;
/** A larger reply would stall the page. */
const REPLY_BYTES_MAX = 64 * 1024 * 1024;
/** A longer key might not fit in a header that passes a proxy. */
const HEADER_KEY_BYTES_MAX = 4 * 1024;
const UNCERTAIN = "A write may or may not have taken effect.";

/** A request that failed. `status` is 0 if there was no response. */
export class RequestError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** The node that serves the page. The password exists only in this object, and is sent with every request. */
export class NodeAccess {
  readonly #credentials: string | undefined;

  /** Without a user, requests are made as the default user. */
  constructor(user?: string, password = "") {
    this.#credentials = user === undefined ? undefined : btoa(latin1(utf8Bytes(`${user}:${password}`)));
  }

  get isSignedIn(): boolean {
    return this.#credentials !== undefined;
  }

  /** Rejects with a `RequestError`. */
  async get<Reply>(route: string, more: Readonly<Record<string, string>> = {}): Promise<Reply> {
    const headers = this.#credentials === undefined ? {} : { "sherd-authorization": `Basic ${this.#credentials}` };
    const silent = (): never => {
      throw new RequestError(0, "The node does not answer.");
    };
    const signal = AbortSignal.timeout(REQUEST_MS_MAX);
    const response = await fetch(`console/api/${route}`, { headers: { ...headers, ...more }, signal }).catch(silent);
    const text = await response.text().catch(silent);
    if (!response.ok) throw new RequestError(response.status, text.trim());
    return JSON.parse(text) as Reply;
  }

  /** Returns the changing commands that the user may run on the key. Without a key or for a long one, on some key. */
  async allowedCommands(key?: Uint8Array): Promise<readonly string[]> {
    const fits = key !== undefined && key.length <= HEADER_KEY_BYTES_MAX;
    return (await this.get<Permissions>("permissions", fits ? { "sherd-key": btoa(latin1(key)) } : {})).commands;
  }

  /** Opens a RESP connection. The caller must close it. */
  async connect(database = 0): Promise<Connection> {
    const url = new URL("console/api/resp", location.href);
    url.protocol = url.protocol === "https:" ? "wss:" : "ws:";
    const encoded = this.#credentials?.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
    const socket = new WebSocket(url, encoded === undefined ? ["resp"] : ["resp", `basic.${encoded}`]);
    const timer = setTimeout(() => socket.close(), REQUEST_MS_MAX);
    const isOpen = await new Promise<boolean>((resolve) => {
      socket.onopen = () => resolve(true);
      socket.onclose = () => resolve(false);
    });
    clearTimeout(timer);
    if (!isOpen) {
      // A browser does not tell a page why a WebSocket was refused, so the node is asked for the reason.
      await this.get("commands");
      throw new Error("The node accepts no WebSocket. It has too many, or a proxy does not forward them.");
    }
    const connection = new Connection(socket);
    try {
      if (database !== 0) await connection.call(["SELECT", `${database}`]);
    } catch (error) {
      connection.close();
      throw error;
    }
    return connection;
  }

  /** Runs `use` on a connection of its own. */
  async withConnection<Result>(database: number, use: (caller: Caller) => Promise<Result>): Promise<Result> {
    const connection = await this.connect(database);
    try {
      return await use(connection);
    } finally {
      connection.close();
    }
  }
}

/** A RESP connection over a WebSocket. Nothing is ever sent again. */
export class Connection implements Caller {
  /** Receives what is not the reply to a command, such as a published message. */
  onUnsolicited: ((reply: RespValue) => void) | undefined;
  onClose: (() => void) | undefined;
  isClosed = false;
  readonly #socket: WebSocket;
  readonly #parser = new RespReplyParser();
  readonly #waiting: { resolve(reply: RespValue): void; reject(error: Error): void; readonly bytesMax: number }[] = [];
  #replyBytes = 0;

  constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.binaryType = "arraybuffer";
    socket.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => this.#receive(new Uint8Array(data));
    socket.onclose = () => this.close(`The connection to the node was lost. ${UNCERTAIN}`);
  }

  /** Resolves with any reply, also with an error, and waits without a limit. */
  send(command: Command, bytesMax: number = REPLY_BYTES_MAX): Promise<RespValue> {
    if (this.isClosed) return Promise.reject(new Error("The connection to the node is closed."));
    const bytes = encodeCommand(command);
    for (let at = 0; at < bytes.length; at += MESSAGE_BYTES_MAX) {
      this.#socket.send(bytes.subarray(at, at + MESSAGE_BYTES_MAX));
    }
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject, bytesMax }));
  }

  async call(command: Command, replyBytesMax?: number): Promise<RespValue> {
    const giveUp = (): void => this.close(`The node has not replied within ${REPLY_MS_MAX / 1_000} s. ${UNCERTAIN}`);
    const timer = setTimeout(giveUp, REPLY_MS_MAX);
    const reply = await this.send(command, replyBytesMax).finally(() => clearTimeout(timer));
    if (reply instanceof RespError) throw new Error(reply.message.replace(/^ERR /, ""));
    return reply;
  }

  close(reason = "The connection was closed."): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#socket.close();
    for (const { reject } of this.#waiting.splice(0)) reject(new Error(reason));
    this.onClose?.();
  }

  #receive(bytes: Uint8Array): void {
    if (this.isClosed) return;
    this.#replyBytes += bytes.length;
    const bytesMax = this.#waiting[0]?.bytesMax ?? REPLY_BYTES_MAX;
    if (this.#replyBytes > bytesMax) {
      const text = `The reply is larger than ${bytesMax / 1024 / 1024} MiB, which is too much for the console. Use a client.`;
      this.#waiting.shift()?.reject(new ReplyTooLarge(text));
      return this.close(`The connection was closed, because an earlier reply was too large. ${UNCERTAIN}`);
    }
    let replies: RespValue[];
    try {
      replies = this.#parser.push(bytes);
    } catch (error) {
      return this.close(`The console cannot read the reply: ${(error as Error).message}.`);
    }
    for (const reply of replies) {
      this.#replyBytes = 0;
      (this.#waiting.shift()?.resolve ?? this.onUnsolicited)?.(reply);
    }
  }
}
