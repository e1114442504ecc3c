import { spawn } from "node:child_process";
import { randomBytes, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import type { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { ClientError, encodeCommand, RespConnection, RespError } from "@sherd/client";
import type { RdbJob, RemoteServer, Transfers } from "../../core/service/admin/index.ts";
import type { Connections } from "../../core/service/connection/index.ts";
import type { TlsPort } from "../../platform/tls/index.ts";
import type { SocketLimit } from "../socket-limit.ts";
import { RespSockets } from "./server.ts";

const PROGRAM = fileURLToPath(new URL("../../../bin/sherd.cjs", import.meta.url));
const LOOPBACK = "127.0.0.1";
/** The export pauses while the client has more unread bytes than this. */
const PENDING_BYTES_MAX = 1024 * 1024;
/** The interval at which a paused export checks whether the client has read its bytes. */
const PENDING_CHECK_MS = 5;
/** The export is cancelled if its client reads nothing for this long, because it keeps a cluster snapshot open. */
const STALLED_MS_MAX = 60_000;
/** The time in which a connection to the private port must send the token. */
const TOKEN_TIMEOUT_MS = 10_000;
const PRIVATE_CONNECTIONS_MAX = 256;
/** The error of a failed export quotes this many characters from the end of its stderr. */
const MESSAGE_CHARACTERS_MAX = 2_000;

export interface TransferOptions {
  readonly connections: () => Connections;
  /** If the client ports use TLS, MIGRATE does too, with the same certificate and CA. */
  readonly tls: TlsPort | undefined;
  readonly socketLimit: SocketLimit;
  readonly onExportFailed: (message: string) => void;
}

/** Implements `Transfers`: the outgoing connections of MIGRATE, and the child process that exports for SYNC. */
export const nodeTransfers = (options: TransferOptions): Transfers => ({
  connect: (host, port, timeoutMs) => connect(host, port, timeoutMs, options),
  exportRdb(job) {
    const cancelled = new AbortController();
    runExport(job, options, cancelled.signal).then(
      () => job.done(undefined),
      ({ message }: Error) => {
        if (!cancelled.signal.aborted) options.onExportFailed(message);
        job.done(message);
      },
    );
    return () => cancelled.abort();
  },
});

const NO_DESCRIPTOR: RemoteServer = {
  call: (_, done) => queueMicrotask(() => done({ status: "lost", text: "this node has too many connections" })),
  close: () => {},
};

function connect(
  host: string,
  port: number,
  timeoutMs: number,
  { tls: tlsPort, socketLimit }: TransferOptions,
): RemoteServer {
  const release = socketLimit.reserve();
  if (release === undefined) return NO_DESCRIPTOR;
  const tls = tlsPort && { secureContext: tlsPort.identity.certificate.context };
  const connection = new RespConnection({ host, port, tls, connectTimeoutMs: timeoutMs, replyTimeoutMs: timeoutMs });
  return {
    call: (command, done) =>
      connection.send(command, (result) => {
        if (result instanceof ClientError) done({ status: "lost", text: result.message.split(". ", 1).join() });
        else if (result instanceof RespError) done({ status: "refused", text: result.message });
        // MIGRATE deletes the key after a success, so an unexpected reply must count as a failure.
        else done(result === "OK" ? { status: "done" } : { status: "lost", text: "the reply is not OK" });
      }),
    close() {
      connection.destroy();
      release();
    },
  };
}

/**
 * Runs `sherd export` in a child process, which keeps its work and its memory away from the node's event loop.
 *
 * The child must act as the user who sent SYNC, but the node does not know that user's password. The node therefore
 * opens a private port, and gives the child a random token. A connection that presents the token acts as that user.
 */
async function runExport(job: RdbJob, options: TransferOptions, signal: AbortSignal): Promise<void> {
  const connections = options.connections();
  const token = randomBytes(32).toString("hex");
  const sockets = new RespSockets(connections, false);
  const accepted = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    accepted.add(socket.on("close", () => accepted.delete(socket)));
    expectToken(socket, token, () => {
      const connection = sockets.accept(socket);
      // The user's rules may have changed since SYNC arrived.
      if (connection !== undefined) connection.user = job.user && connections.access.latestVersionOf(job.user);
    });
  });
  server.maxConnections = PRIVATE_CONNECTIONS_MAX;
  options.socketLimit.apply(server, "closes");
  // If a connection cannot be accepted, the export's process retries or fails. The error must not end the node.
  server.on("error", () => undefined);
  try {
    await once(server.listen(0, LOOPBACK), "listening");
    await runProgram(job, (server.address() as AddressInfo).port, token, signal);
  } finally {
    server.close();
    for (const socket of accepted) socket.destroy();
  }
}

/** Calls `accept` if the socket's first command is AUTH with the token. Any further input stays in the socket. */
function expectToken(socket: Socket, token: string, accept: () => void): void {
  const expected = encodeCommand(["AUTH", "default", token]);
  const check = (): void => {
    const given = socket.read(expected.length) as Buffer | null;
    if (given === null) return;
    socket.off("readable", check).setTimeout(0);
    if (given.length !== expected.length || !timingSafeEqual(given, expected)) return void socket.destroy();
    socket.write("+OK\r\n");
    accept();
  };
  socket.on("error", () => socket.destroy()).setTimeout(TOKEN_TIMEOUT_MS, () => socket.destroy());
  socket.on("readable", check);
}

async function runProgram(job: RdbJob, port: number, token: string, signal: AbortSignal): Promise<void> {
  const inherited = Object.entries(process.env).filter(([name]) => !/^(SHERD_|NODE_OPTIONS$)/.test(name));
  const address = ["--host", LOOPBACK, "--port", String(port), "--only-this-address"];
  const child = spawn(
    process.execPath,
    [PROGRAM, "export", "--format", "rdb", "--rdb-target", job.target, ...address],
    {
      env: { ...Object.fromEntries(inherited), SHERD_PASSWORD: token },
      stdio: ["ignore", "pipe", "pipe"],
      signal,
    },
  );
  // If no file descriptors are free, `spawn` returns a child without pipes, and reports the error in an event.
  if (child.pid === undefined) throw (await once(child, "error"))[0] as Error;
  let messages = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    messages = (messages + text.replace(/^export: \d+ %.*\n/gm, "")).slice(-MESSAGE_CHARACTERS_MAX);
  });
  try {
    const [[code]] = await Promise.all([once(child, "close"), relay(child.stdout, job.output, signal)]);
    if (code !== 0) throw new Error(messages.trim() || "its process was killed");
  } finally {
    child.kill();
  }
}

async function relay(input: Readable, output: RdbJob["output"], signal: AbortSignal): Promise<void> {
  for await (const chunk of input as AsyncIterable<Buffer>) {
    signal.throwIfAborted();
    output.write(chunk);
    for (const sinceMs = performance.now(); output.pendingBytes > PENDING_BYTES_MAX; ) {
      if (performance.now() - sinceMs > STALLED_MS_MAX) throw new Error("the client does not read the file");
      await sleep(PENDING_CHECK_MS, undefined, { signal });
    }
  }
}
