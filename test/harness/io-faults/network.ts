import { once } from "node:events";
import net, { type AddressInfo, type Socket } from "node:net";
import { encodeCommand } from "@sherd/client";
import { RespReplyParser } from "@sherd/client/protocol";
import { onTestFinished } from "vitest";
import { FaultPlan, replace } from "./plan.ts";

const HOST = "127.0.0.1";
/** "Before" and "after" refer to the request's execution. After it, the client gets half of the reply. */
const KINDS = ["ERR", "reset after", "LOADING", "close before", "close after", "reset before"] as const;
type Kind = (typeof KINDS)[number];
const HAS_SUBCOMMANDS = /^(CLUSTER|FUNCTION|REPLCONF|XINFO|SHERD\.(SNAPSHOT|EXPIRY))$/;

/** Proxies in front of a test's servers, which fail the request that a plan names. */
export class FaultyNetwork {
  readonly #proxyPorts = new Map<number, number>();
  readonly #sockets = new Set<Socket>();
  readonly #clients: Socket[] = [];
  #plan = new FaultPlan();

  /** Adds a server on the loopback address until the end of the test. */
  async add(name: string, port: number): Promise<void> {
    const proxy = net.createServer({ noDelay: true }, (client) => {
      const server = net.createConnection({ host: HOST, port, noDelay: true });
      for (const socket of [client, server]) {
        this.#sockets.add(socket);
        socket.on("error", () => {}).on("close", () => this.#sockets.delete(socket));
      }
      // A reset leaves no port in TIME_WAIT, of which thousands of runs would leave too many.
      client.on("close", () => (server.connecting || server.destroyed ? server.destroy() : server.resetAndDestroy()));
      server.on("close", () => client.end());
      relay(this.#plan, name, client, server);
    });
    await once(proxy.listen(0, HOST), "listening");
    onTestFinished(() => void proxy.close());
    this.#proxyPorts.set(port, (proxy.address() as AddressInfo).port);
  }

  /** A connection that a command leaves open would keep its process from exiting. */
  get openConnections(): number {
    return this.#clients.filter((socket) => !socket.destroyed).length;
  }

  /** Redirects `net.connect`, because a cluster announces its own ports. Returns the functions that undo this. */
  inject(plan: FaultPlan): (() => void)[] {
    this.#plan = plan;
    const restore = replace(net, "connect", (connect) => (options) => {
      const port = this.#proxyPorts.get((options as AddressInfo).port);
      if (port === undefined) return connect(options);
      this.#clients.push(connect({ ...(options as object), port }) as Socket);
      return this.#clients.at(-1);
    });
    const disconnect = (): void => {
      for (const socket of [...this.#sockets, ...this.#clients.splice(0)]) socket.destroy();
    };
    return [restore, disconnect];
  }
}

function relay(plan: FaultPlan, serverName: string, client: Socket, server: Socket): void {
  const [requests, replies] = [new RespReplyParser(), new RespReplyParser()];
  const queue: { words: Uint8Array[]; name: string; kind: Kind | undefined }[] = [];
  let [database, inFlight, isReplica, isCut] = ["0", 0, false, false];
  /** The fault of the request in flight. Such a request is sent alone, so that the next bytes are its reply. */
  let failing: Kind | undefined;
  const cut = (kind: Kind, bytes: Buffer = Buffer.alloc(0)): void => {
    isCut = true;
    client.write(bytes.subarray(0, bytes.length >> 1), () => {
      if (kind.startsWith("reset") && !client.destroyed) client.resetAndDestroy();
      else client.end();
    });
  };
  const forward = (): void => {
    server.cork();
    for (let next = queue[0]; next !== undefined && failing === undefined && !isCut; next = queue[0]) {
      const { words, name, kind } = next;
      if (kind !== undefined && inFlight > 0) break;
      queue.shift();
      failing = kind;
      inFlight += 1;
      isReplica ||= name === "PSYNC" && kind === undefined;
      if (kind?.endsWith("before")) cut(kind);
      // A rejected command must abort its transaction, as it does in a real server.
      else if (kind === "ERR" || kind === "LOADING") server.write(name === "EXEC" ? "DISCARD\r\n" : "REJECTED\r\n");
      else server.write(encodeCommand(words));
    }
    server.uncork();
  };
  client.on("data", (bytes: Buffer) => {
    if (isReplica) return void server.write(bytes);
    for (const words of requests.push(bytes) as Uint8Array[][]) {
      const [name = "", first = ""] = words.slice(0, 2).map((word) => Buffer.from(word).toString().toUpperCase());
      // The tests have keys in the databases 0 and 3. The empty ones share a description.
      if (name === "SELECT") database = ["0", "3"].includes(first) ? first : "N";
      const call = `${serverName} db${database} ${name}${HAS_SUBCOMMANDS.test(name) ? ` ${first}` : ""}`;
      queue.push({ words, name, kind: plan.next(call, KINDS) });
    }
    forward();
  });
  server.on("data", (bytes: Buffer) => {
    if (isCut) return;
    if (isReplica) failing = plan.next(`${serverName} replication stream`, ["reset after", "close after"]);
    if (failing?.endsWith("after")) return cut(failing, bytes);
    if (!isReplica) inFlight -= replies.push(bytes).length;
    if (failing === undefined) client.write(bytes);
    else if (inFlight === 0) {
      client.write(`-${failing} injected fault\r\n`);
      failing = undefined;
    }
    forward();
  });
}
