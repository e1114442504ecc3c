import { type IncomingMessage, request } from "node:http";
import { request as requestTls } from "node:https";
import type { SecureContextOptions } from "node:tls";
import { tlsFailureText } from "../platform/tls/index.ts";

export interface HttpRequest {
  readonly host: string;
  readonly port: number;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** The body of a POST request. Undefined for a GET request. */
  readonly post?: string;
  readonly tls?: SecureContextOptions | undefined;
  /** The timeout for the whole exchange. */
  readonly timeoutMs: number;
  /** A shorter timeout for the TCP connection alone. */
  readonly connectMsMax?: number | undefined;
  readonly replyBytesMax: number;
}

export interface HttpReply {
  readonly status: number;
  readonly headers: IncomingMessage["headers"];
  readonly text: string;
}

/** Sends one request on a new connection, without retries. `fetch` is not used because it takes no custom CAs. */
export async function sendHttpRequest(asked: HttpRequest): Promise<HttpReply> {
  const { post, tls, timeoutMs, connectMsMax, replyBytesMax, ...address } = asked;
  const signal = AbortSignal.timeout(timeoutMs);
  const options = { ...address, method: post === undefined ? "GET" : "POST", agent: false, signal, ...tls };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const sent = (tls === undefined ? request : requestTls)(options, resolve);
    sent.on("error", (error: NodeJS.ErrnoException) => {
      // If a name has several addresses, the error is an AggregateError with an empty message.
      const text = error.name === "AbortError" ? `no reply within ${timeoutMs} ms` : tlsFailureText(error);
      reject(new Error(text === "" ? error.code : text, { cause: error }));
    });
    if (connectMsMax !== undefined) {
      const giveUp = (): void => {
        if (sent.socket?.connecting === true) sent.destroy(new Error(`no connection within ${connectMsMax} ms`));
      };
      // After a stall of this process, the immediate lets it first see a connection that has been made meanwhile.
      setTimeout(() => setImmediate(giveUp), connectMsMax).unref();
    }
    sent.end(post);
  });
  const parts: Buffer[] = [];
  let length = 0;
  for await (const part of response) {
    parts.push(part as Buffer);
    length += (part as Buffer).length;
    if (length > replyBytesMax) throw new Error(`the reply is longer than ${replyBytesMax} bytes`);
  }
  return {
    status: response.statusCode ?? 0,
    headers: response.headers,
    text: Buffer.concat(parts, length).toString("utf8"),
  };
}
