/** A fake cluster with a single shard. It supports a few string commands, transactions and sessions. */
import { keySlot } from "../protocol/index.ts";
import { array, bulk, type FakeConnection, FakeServer, integer, NIL, OK, slotsReply } from "./fake-server.ts";

interface FakeSession {
  readonly base: number;
  readonly replies: Map<number, string>;
}

/**
 * Injects a fault for a command. "lost before" and "lost after" close the connection before or after the command is
 * applied, and "silent" ignores the command. Any other string is sent as the reply. Undefined injects no fault.
 */
export type FaultInjector = (args: readonly string[], node: FakeServer) => string | undefined;

export class FakeStore {
  readonly values = new Map<string, string>();
  readonly nodes: FakeServer[] = [];
  readonly sessions = new Map<number, FakeSession>();
  /** The index of the leader in `nodes`. */
  leader = 0;
  /** If true, the nodes support neither sessions nor forwarding. */
  plain = false;
  fault: FaultInjector = () => undefined;
  readonly #queued = new Map<FakeConnection, string[][]>();
  readonly #forwarded = new Set<FakeConnection>();
  readonly #watched = new Map<FakeConnection, Map<string, string | undefined>>();

  static async start(nodes = 1): Promise<FakeStore> {
    const store = new FakeStore();
    for (let at = 0; at < nodes; at += 1) {
      const node = await FakeServer.start((args, connection) => store.#receive(at, args, connection));
      store.nodes.push(node);
    }
    return store;
  }

  get addresses(): string[] {
    return this.nodes.map(({ port }) => `127.0.0.1:${port}`);
  }

  /** The commands that any node received, except the CLUSTER commands that clients send on their own. */
  get commands(): string[] {
    return this.nodes.flatMap(({ commands }) => commands.filter((command) => !command.startsWith("CLUSTER")));
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()));
  }

  #receive(at: number, args: readonly string[], connection: FakeConnection): string | undefined {
    const fault = this.fault(args, this.nodes[at] as FakeServer);
    if (fault === "silent") return undefined;
    if (fault === "lost before") {
      connection.close();
      return undefined;
    }
    if (fault !== undefined && fault !== "lost after") return fault;
    const reply = this.#replyTo(at, args, connection);
    if (fault === undefined) return reply;
    connection.close();
    return undefined;
  }

  #replyTo(at: number, args: readonly string[], connection: FakeConnection): string {
    const [name = ""] = args;
    if (name === "CLUSTER") {
      const others = this.nodes.map(({ port }) => port).filter((_, node) => node !== this.leader);
      return slotsReply([0, 16_383, (this.nodes[this.leader] as FakeServer).port, ...others]);
    }
    if (this.plain && name.startsWith("SHERD.")) return `-ERR unknown command '${name}'\r\n`;
    if (name === "SHERD.FORWARD") {
      this.#forwarded.add(connection);
      return OK;
    }
    if (at !== this.leader && !this.#forwarded.has(connection)) {
      return `-MOVED ${slotIn(args)} 127.0.0.1:${(this.nodes[this.leader] as FakeServer).port}\r\n`;
    }
    if (name === "SHERD.OPEN") return this.#open(Number(args[2]));
    if (name === "SHERD.CLOSE") {
      this.sessions.delete(Number(args[2]));
      return OK;
    }
    if (name === "SHERD.ONCE") return this.#once(args, connection);
    return this.#run(args, connection);
  }

  #open(base: number): string {
    const id = this.sessions.size + 1;
    this.sessions.set(id, { base, replies: new Map() });
    return integer(id);
  }

  #once([, id, sequence, , ...args]: readonly string[], connection: FakeConnection): string {
    const session = this.sessions.get(Number(id));
    if (session === undefined) return "-SESSIONUNKNOWN session is not open here\r\n";
    const number = Number(sequence);
    const known = session.replies.get(number);
    const reply = known ?? this.#run(args, connection);
    if (known !== undefined) this.#queued.delete(connection);
    session.replies.set(number, reply);
    return reply;
  }

  #run(args: readonly string[], connection: FakeConnection): string {
    const [name, key = "", ...rest] = args;
    const queued = this.#queued.get(connection);
    if (name === "MULTI") {
      this.#queued.set(connection, []);
      return OK;
    }
    if (name === "EXEC") {
      this.#queued.delete(connection);
      const watched = this.#watched.get(connection) ?? new Map();
      this.#watched.delete(connection);
      if ([...watched].some(([one, before]) => this.values.get(one) !== before)) return NIL;
      return array(...(queued ?? []).map((command) => this.#run(command, connection)));
    }
    if (queued !== undefined) {
      queued.push([...args]);
      return "+QUEUED\r\n";
    }
    const value = this.values.get(key);
    if (name === "WATCH") {
      const watched = this.#watched.get(connection) ?? new Map<string, string | undefined>();
      this.#watched.set(connection, watched.set(key, value));
      return OK;
    }
    if (name === "UNWATCH") {
      this.#watched.delete(connection);
      return OK;
    }
    if (name === "GET") return value === undefined ? NIL : bulk(value);
    if (name === "DEL") return integer(this.values.delete(key) ? 1 : 0);
    if (name === "SETRANGE") return integer(value?.length ?? 0);
    if (name === "INCRBY")
      return integer(Number(this.values.set(key, String(Number(value ?? 0) + Number(rest[0]))).get(key)));
    if (this.plain && rest[1] === "IFEQ") return "-ERR syntax error\r\n";
    if (!this.plain && name === "DELIFEQ") return integer(value === rest[0] && this.values.delete(key) ? 1 : 0);
    if (name !== "SET") return `-ERR unknown command '${name}'\r\n`;
    if (rest.includes("NX") && value !== undefined) return NIL;
    if (rest[1] === "IFEQ" && value !== rest[2]) return NIL;
    this.values.set(key, rest[0] as string);
    return OK;
  }
}

/** Returns the slot of a command's key, skipping a SHERD.ONCE prefix. */
function slotIn(args: readonly string[]): number {
  const key = args[0] === "SHERD.ONCE" ? args[5] : args[1];
  return keySlot(Buffer.from(key ?? ""));
}
