import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { encodeCommand } from "@sherd/client";
import { onTestFinished } from "vitest";
import { CommandParser } from "../../packages/server/src/transfer/rdb/index.ts";

const ID = "5".repeat(40);

export type ScriptedReply = string | readonly ScriptedReply[];

/** The search modules send names and prefixes as simple strings. */
const encode = (reply: ScriptedReply): string =>
  typeof reply === "string" ? `+${reply}\r\n` : `*${reply.length}\r\n${reply.map(encode).join("")}`;

/**
 * Stands in for a Redis with modules as the source of `sherd copy --follow`. It has no data: it sends a given snapshot
 * and given commands, and continues its stream from any offset.
 */
export class ScriptedMaster {
  port = 0;
  fullSyncs = 0;
  /** The reply of FT.INFO for each index. Without it, the master has no search. */
  indexes: Map<string, ScriptedReply> | undefined;
  readonly #snapshot: Uint8Array;
  readonly #replicas = new Set<Socket>();
  readonly #stream: Uint8Array[] = [];

  private constructor(snapshot: Uint8Array) {
    this.#snapshot = snapshot;
  }

  static async start(snapshot: Uint8Array): Promise<ScriptedMaster> {
    const master = new ScriptedMaster(snapshot);
    const server = createServer((socket) => {
      const parser = new CommandParser(0);
      // Tests kill the copier.
      socket.on("error", () => socket.destroy()).on("close", () => master.#replicas.delete(socket));
      socket.on("data", (bytes: Buffer) => {
        for (const { words } of parser.push(bytes))
          master.#answer(
            socket,
            words.map((word) => Buffer.from(word).toString()),
          );
      });
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    master.port = (server.address() as AddressInfo).port;
    return master;
  }

  propagate(commands: readonly (readonly (string | Uint8Array)[])[]): void {
    const bytes = Buffer.concat(commands.map((command) => Buffer.from(encodeCommand(command))));
    this.#stream.push(bytes);
    for (const replica of this.#replicas) replica.write(bytes);
  }

  #answer(socket: Socket, [name, first, second]: readonly string[]): void {
    if (name === "PSYNC") this.#attach(socket, first === ID ? Number(second) - 1 : undefined);
    else if (name === "FT._LIST" && this.indexes !== undefined) socket.write(encode([...this.indexes.keys()]));
    else if (name === "FT.INFO") socket.write(encode(this.indexes?.get(first ?? "") ?? []));
    else if (name === "INFO") {
      const offset = this.#stream.reduce((sum, { length }) => sum + length, 0);
      const info = `run_id:${ID}\r\nrole:master\r\nmaster_replid:${ID}\r\nmaster_repl_offset:${offset}\r\nrepl_backlog_size:${2 ** 30}\r\n`;
      socket.write(`$${info.length}\r\n${info}\r\n`);
    } else if (name !== "REPLCONF" && name !== "PING") socket.write(`-ERR unknown command '${name}'\r\n`);
    else if (first !== "ACK") socket.write("+OK\r\n");
  }

  #attach(socket: Socket, offset: number | undefined): void {
    if (offset === undefined) {
      this.fullSyncs += 1;
      socket.write(`+FULLRESYNC ${ID} 0\r\n$${this.#snapshot.length}\r\n`);
      socket.write(this.#snapshot);
    } else socket.write("+CONTINUE\r\n");
    socket.write(Buffer.concat(this.#stream).subarray(offset));
    this.#replicas.add(socket);
  }
}
