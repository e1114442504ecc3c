import { readFileSync } from "node:fs";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { encodeCommand, RespReplyParser, type RespValue } from "@sherd/client/protocol";
import { freePortRange } from "@sherd/testkit";
import { onTestFinished } from "vitest";
import { Connections } from "../../core/service/connection/index.ts";
import { FakeNode } from "../../core/service/connection/testing/fake-node.ts";
import { type ClientAuth, HandshakeQueue, type TlsFiles, TlsIdentity, type TlsPort } from "../../platform/tls/index.ts";
import { TestAuthority } from "../../platform/tls/testing/authority.ts";
import { startGrpc } from "../grpc/index.ts";
import { startHttp } from "../http/index.ts";
import type { Front, ListenOptions } from "../listen.ts";
import { processServerInfo, startResp } from "../resp/index.ts";

export const HOST = "127.0.0.1";

export interface Line {
  readonly level: string;
  readonly message: string;
  readonly fields: Record<string, unknown>;
}

/** TLS ports that share one certificate and a fake node. Sockets and clients are real, and there is no Raft. */
export class Ports {
  readonly authority: TestAuthority;
  readonly files: TlsFiles;
  readonly tls: TlsPort;
  readonly lines: Line[];
  readonly node: FakeNode = new FakeNode();
  readonly connections: Connections = new Connections(this.node, { ...processServerInfo("0.1.0"), tls: true });

  private constructor(authority: TestAuthority, files: TlsFiles, tls: TlsPort, lines: Line[]) {
    this.authority = authority;
    this.files = files;
    this.tls = tls;
    this.lines = lines;
  }

  static async open(clientAuth: ClientAuth = "no"): Promise<Ports> {
    const authority = await TestAuthority.create();
    const files = await authority.issue("server");
    const lines: Line[] = [];
    const log = (level: string, message: string, fields: Record<string, unknown>): void =>
      void lines.push({ level, message, fields });
    const identity = await TlsIdentity.open({ files, use: "server", name: "client ports", log });
    onTestFinished(() => identity.close());
    return new Ports(authority, files, { identity, clientAuth, queue: new HandshakeQueue() }, lines);
  }

  async resp(redirect = false): Promise<Front> {
    return this.#opened(await startResp(this.connections, { ...(await this.#options()), redirect }));
  }

  async grpc(): Promise<Front> {
    return this.#opened(await startGrpc(this.node, await this.#options()));
  }

  async http(): Promise<Front> {
    return this.#opened(await startHttp(this.node, await this.#options()));
  }

  get warnings(): Line[] {
    return this.lines.filter(({ level }) => level === "warn");
  }

  /** The CA certificate that clients must trust. */
  get ca(): Buffer {
    return readFileSync(this.authority.ca);
  }

  /** The tests count connections. The port is not the system's choice, which an earlier test's client may still dial. */
  async #options(): Promise<ListenOptions> {
    return { host: HOST, port: await freePortRange(1), tls: this.tls };
  }

  #opened(front: Front): Front {
    onTestFinished(() => front.close());
    return front;
  }
}

/** A RESP client with configurable TLS options. */
export class Client {
  readonly socket: TLSSocket;
  readonly #parser: RespReplyParser = new RespReplyParser();
  readonly #replies: RespValue[] = [];
  #wake: () => void = () => {};

  constructor(port: number, options: ConnectionOptions & { allowHalfOpen?: boolean }) {
    this.socket = connect({ host: HOST, port, ...options });
    this.socket.on("error", () => this.#wake());
    this.socket.on("close", () => this.#wake());
    this.socket.on("data", (bytes) => {
      this.#replies.push(...this.#parser.push(bytes));
      this.#wake();
    });
    onTestFinished(() => void this.socket.destroy());
  }

  /** Returns the replies, or fewer of them if the connection closes. */
  async call(...commands: (string | Uint8Array)[][]): Promise<RespValue[]> {
    for (const command of commands) this.socket.write(encodeCommand(command));
    return this.replies(commands.length);
  }

  async replies(count: number): Promise<RespValue[]> {
    while (this.#replies.length < count && !this.socket.closed) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.#replies.splice(0, count);
  }
}
