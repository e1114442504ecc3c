import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { createConnection, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { encodeCommand, RespError, RespReplyParser, type RespValue } from "@sherd/client/protocol";
import { latin1, latin1Bytes } from "../../../base/index.ts";

/** Returns the version of the installed Redis 7, or undefined if there is none. */
export function redisVersion(): string | undefined {
  const { error, stdout } = spawnSync("redis-server", ["--version"], { encoding: "utf8" });
  return error === undefined ? /v=(7\.[\d.]+)/.exec(stdout)?.[1] : undefined;
}

/**
 * Returns the version of the installed Valkey 9, which has commands that Redis 7 lacks, or undefined if there is none.
 */
export function valkeyVersion(): string | undefined {
  const { error, stdout } = spawnSync("valkey-server", ["--version"], { encoding: "utf8" });
  return error === undefined ? /v=(9\.[\d.]+)/.exec(stdout)?.[1] : undefined;
}

/** The name of Redis 8 on the PATH, because `redis-server` is Redis 7. */
export const REDIS_8 = "redis-server-8";

/** Returns the version of Redis 8, which has commands that Valkey lacks, or undefined if there is none. */
export function redis8Version(): string | undefined {
  const { error, stdout } = spawnSync(REDIS_8, ["--version"], { encoding: "utf8" });
  return error === undefined ? /v=(8\.[\d.]+)/.exec(stdout)?.[1] : undefined;
}

/** A RESP2 connection. */
export class Asker {
  readonly #socket: Socket;
  readonly #waiting: { resolve: (value: RespValue) => void; reject: (error: Error) => void }[] = [];

  private constructor(socket: Socket) {
    this.#socket = socket;
    const parser = new RespReplyParser();
    socket.on("data", (bytes) => {
      for (const value of parser.push(bytes)) this.#waiting.shift()?.resolve(value);
    });
    socket.on("close", () => {
      for (const one of this.#waiting.splice(0)) one.reject(new Error("the server closed the connection"));
    });
  }

  static async connect(
    to: { readonly path: string } | { readonly host: string; readonly port: number },
  ): Promise<Asker> {
    const socket = createConnection(to);
    await new Promise<void>((resolve, reject) => {
      socket.once("connect", resolve);
      socket.once("error", reject);
    });
    return new Asker(socket);
  }

  value(args: readonly (string | Uint8Array)[]): Promise<RespValue> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject });
      this.#socket.write(encodeCommand([...args]));
    });
  }

  /** Sends a command and formats the reply as `shown` does. Each character of an argument is one byte. */
  async ask(argv: readonly string[]): Promise<string> {
    return shownValue(await this.value(argv.map(latin1Bytes)));
  }

  close(): void {
    this.#socket.destroy();
  }
}

/** A private Redis server on a Unix socket, without persistence and with sherd's limit on the size of a value. */
export class RedisOracle {
  readonly asker: Asker;
  /** The path of the socket. */
  readonly path: string;
  readonly #folder: string;
  readonly #process: ChildProcess;

  private constructor(folder: string, path: string, process: ChildProcess, asker: Asker) {
    this.asker = asker;
    this.path = path;
    this.#folder = folder;
    this.#process = process;
  }

  static async start(program = "redis-server"): Promise<RedisOracle> {
    const folder = mkdtempSync(join(tmpdir(), "sherd-redis-"));
    const path = join(folder, "socket");
    const options = { port: 0, unixsocket: path, save: "", appendonly: "no", "enable-debug-command": "local" };
    const args = Object.entries(options).flatMap(([name, value]) => [`--${name}`, String(value)]);
    // SORT compares strings by the server's locale.
    const env = { ...globalThis.process.env, LC_ALL: "C" };
    const process = spawn(program, args, { cwd: folder, env, stdio: ["ignore", "pipe", "inherit"] });
    await new Promise<void>((resolve, reject) => {
      let log = "";
      process.stdout.on("data", (bytes: Buffer) => {
        log += bytes.toString();
        if (/ready to accept connections/i.test(log)) resolve();
      });
      process.on("error", reject);
      process.on("exit", () => reject(new Error(`${program} ended at its start:\n${log}`)));
    });
    return new RedisOracle(folder, path, process, await Asker.connect({ path }));
  }

  value(args: readonly (string | Uint8Array)[]): Promise<RespValue> {
    return this.asker.value(args);
  }

  async stop(): Promise<void> {
    const ended = new Promise<void>((resolve) => this.#process.once("exit", () => resolve()));
    this.asker.close();
    this.#process.kill();
    await ended;
    rmSync(this.#folder, { recursive: true });
  }
}

/** Rewrites an error in which sherd names a number of bytes into Redis' wording, which names its setting. */
export const inRedisWords = (answer: string): string =>
  answer.replace(/(exceeds (?:maximum allowed size \()?)(?:8388608|536870912) bytes(?:;.*)?/, "$1proto-max-bulk-len");

function shownValue(value: RespValue): string {
  if (value === null) return "(nil)";
  if (typeof value === "string") return value;
  if (typeof value === "number" || typeof value === "bigint") return String(value);
  if (value instanceof Uint8Array) return `"${latin1(value)}"`;
  if (value instanceof RespError) return `(error) ${value.message}`;
  if (Array.isArray(value)) return `[${value.map(shownValue).join(" ")}]`;
  throw new RangeError(`RESP2 has no ${JSON.stringify(value)}`);
}
