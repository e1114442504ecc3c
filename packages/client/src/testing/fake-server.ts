/** A RESP server for tests. It listens on a loopback port and replies through a handler. It is not published. */
import { createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer, TLSSocket, type TlsOptions } from "node:tls";
import { RespReplyParser, type RespValue } from "../protocol/index.ts";

const decoder = new TextDecoder();

/** Returns the raw RESP reply, or undefined to send none. `args` includes the command name. */
export type FakeHandler = (args: readonly string[], connection: FakeConnection) => string | undefined;

export interface FakeConnection {
  readonly id: number;
  send(raw: string): void;
  close(): void;
}

const TLS_HANDSHAKE_RECORD = 0x16;

export class FakeServer {
  readonly port: number;
  /** Every command received, with its arguments joined by spaces. */
  readonly commands: string[] = [];
  /** The number of socket reads in which the commands arrived. */
  chunks = 0;
  accepted = 0;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  private constructor(server: Server, port: number) {
    this.#server = server;
    this.port = port;
  }

  /** Starts a server. Port 0 selects a free port. If `tls` is given, the server uses TLS with those options. */
  static start(handler: FakeHandler, port = 0, tls?: TlsOptions): Promise<FakeServer> {
    return new Promise((resolve, reject) => {
      let fake: FakeServer;
      const onSocket = (socket: Socket): void => fake.#serve(socket, handler);
      const server = tls === undefined ? createServer({ noDelay: true }, onSocket) : createTlsServer(tls, onSocket);
      server.once("error", reject);
      server.listen(port, "127.0.0.1", () => {
        fake = new FakeServer(server, (server.address() as { port: number }).port);
        resolve(fake);
      });
    });
  }

  /** The number of open connections. */
  get open(): number {
    return this.#sockets.size;
  }

  /** Stops listening and resets every connection, as a crashed process would. */
  stop(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    for (const socket of this.#sockets) {
      if (socket instanceof TLSSocket) socket.destroy();
      else socket.resetAndDestroy();
    }
    return closed;
  }

  #serve(socket: Socket, handler: FakeHandler): void {
    this.#sockets.add(socket);
    this.accepted += 1;
    const connection: FakeConnection = {
      id: this.accepted,
      send: (raw) => socket.write(raw, "latin1"),
      close: () => socket.destroy(),
    };
    const parser = new RespReplyParser();
    let isTlsHandshake: boolean | undefined;
    socket.on("data", (chunk: Buffer) => {
      // A client that probes for TLS gets no answer. Its random bytes would sometimes make the parser throw.
      isTlsHandshake ??= chunk[0] === TLS_HANDSHAKE_RECORD;
      if (isTlsHandshake) return;
      this.chunks += 1;
      for (const command of parser.push(chunk)) {
        const args = (command as readonly RespValue[]).map((arg) => decoder.decode(arg as Uint8Array));
        this.commands.push(args.join(" "));
        const reply = handler(args, connection);
        if (reply !== undefined) socket.write(reply, "latin1");
      }
    });
    // Many tests disconnect the client abruptly, so socket errors are expected.
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#sockets.delete(socket));
  }
}

export const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
export const array = (...items: readonly string[]): string => `*${items.length}\r\n${items.join("")}`;
export const integer = (value: number): string => `:${value}\r\n`;
export const OK = "+OK\r\n";
export const NIL = "$-1\r\n";

/** Builds a reply to CLUSTER SLOTS in which all nodes are on 127.0.0.1. The first port of a range is its leader. */
export function slotsReply(...ranges: readonly (readonly [from: number, to: number, ...ports: number[]])[]): string {
  return array(
    ...ranges.map(([from, to, ...ports]) =>
      array(integer(from), integer(to), ...ports.map((port) => array(bulk("127.0.0.1"), integer(port), bulk("id")))),
    ),
  );
}
