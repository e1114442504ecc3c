import { type ClientHttp2Session, connect, constants } from "node:http2";
import { type Attack, type AttackContext, type Tally, times } from "../attack.ts";
import { mutate, randomBytes } from "../random-bytes.ts";
import { RawSocket, runConcurrently } from "../raw-socket.ts";

const MIB = 1024 * 1024;
const AT_ONCE = 16;
/** Higher concurrency for HTTP/2, because some of these connections stay open until the server's keepalive ping. */
const HTTP2_AT_ONCE = 64;
/** Timeout of one gRPC call. */
const CALL_MS = 10_000;
const PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/** The magic number and version that start a peer stream. See docs/formats/peer.md. */
const PEER_PREAMBLE = Buffer.from("534845524450520a01000000", "hex");

async function send(port: number, { target }: AttackContext, bytes: Uint8Array, tally: Tally): Promise<void> {
  const socket = new RawSocket(target.host, port);
  if (!(await socket.opened)) return tally.count("refused");
  if (await socket.finish(bytes)) tally.count("closed");
  else tally.fail("STILL OPEN");
}

/** Builds a frame with a header of the right size (length, CRC and type) and random contents. */
function peerFrame(context: AttackContext): Buffer {
  const { random } = context;
  const body = randomBytes(random, random.below(300));
  const header = randomBytes(random, 9);
  header.writeUInt32LE(random.pick([body.length, random.u32(), 0, 0xffff_ffff, 32 * MIB]), 0);
  return Buffer.concat([header, body]);
}

const peer: Attack = {
  name: "peer port: frames",
  what: "noise, and a valid peer preamble followed by malformed frames",
  run: (context, tally) =>
    runConcurrently(times(context, 5_000), AT_ONCE, async (n) => {
      const { random } = context;
      const frames = Array.from({ length: 1 + random.below(5) }, () => peerFrame(context));
      const bytes =
        n % 3 === 0 ? randomBytes(random, 1 + random.below(2_048)) : Buffer.concat([PEER_PREAMBLE, ...frames]);
      await send(context.target.peerPort, context, n % 3 === 2 ? mutate(random, bytes) : bytes, tally);
    }),
};

const http2: Attack = {
  name: "gRPC: HTTP/2 noise",
  what: "noise, and a valid HTTP/2 preface followed by malformed frames",
  run: (context, tally) =>
    runConcurrently(times(context, 3_000), HTTP2_AT_ONCE, async (n) => {
      const { random } = context;
      const noise = randomBytes(random, 1 + random.below(2_048));
      await send(
        context.target.grpcPort,
        context,
        n % 2 === 0 ? noise : Buffer.concat([Buffer.from(PREFACE), noise]),
        tally,
      );
    }),
};

/** Makes one call with a raw body, and returns its gRPC status. */
function call(session: ClientHttp2Session, path: string, body: Uint8Array): Promise<string> {
  return new Promise((resolve) => {
    const stream = session.request({
      [constants.HTTP2_HEADER_METHOD]: "POST",
      [constants.HTTP2_HEADER_PATH]: path,
      "content-type": "application/grpc",
      te: "trailers",
    });
    let status: string | undefined;
    const take = (headers: object): void => {
      const found = (headers as Record<string, unknown>)["grpc-status"];
      if (found !== undefined) status = `gRPC status ${found as string}`;
    };
    stream.on("response", take).on("trailers", take).resume();
    stream.on("error", () => {});
    const over = (): void => resolve(status ?? "stream reset");
    // The server can reply and close while the stream is still sending. Node emits "close" only after everything is
    // sent, which then never happens, so "end" counts too.
    stream.on("end", over).on("close", over);
    stream.setTimeout(CALL_MS, () => resolve("no answer in time"));
    stream.end(body);
  });
}

function message(bytes: Uint8Array, length = bytes.length, compressed = 0): Buffer {
  const header = Buffer.alloc(5);
  header[0] = compressed;
  header.writeUInt32BE(length >>> 0, 1);
  return Buffer.concat([header, bytes]);
}

const grpc: Attack = {
  name: "gRPC: messages",
  what: "calls whose messages are random, truncated, falsely marked as compressed or too large, to known and unknown methods",
  async run(context, tally) {
    const { random } = context;
    const paths = [
      "/KVStore/Get",
      "/KVStore/Put",
      "/KVStore/Delete",
      "/KVStore/Nothing",
      "/sherd.v1.Store/Batch",
      "/sherd.v1.Store/Command",
      "/sherd.v1.Store/Put",
      "/sherd.v1.Store/Scan",
      "/",
      "/grpc.health.v1.Health/Check",
    ];
    await runConcurrently(times(context, 4_000), AT_ONCE, async (n) => {
      const session = connect(`http://${context.target.host}:${context.target.grpcPort}`);
      session.on("error", () => {});
      const noise = randomBytes(random, random.below(400));
      const body = [
        () => message(noise),
        () => message(noise, random.u32()),
        () => message(noise, noise.length, 1),
        () => noise,
        () => (n % 97 === 0 ? message(Buffer.alloc(20 * MIB)) : message(Buffer.alloc(0))),
      ][n % 5] as () => Buffer;
      tally.count(await call(session, random.pick(paths), body()));
      session.destroy();
    });
  },
};

const http: Attack = {
  name: "HTTP",
  what: "noise, endless headers and requests that never end, to the health and metrics port",
  run: (context, tally) =>
    runConcurrently(times(context, 1_000), AT_ONCE, async (n) => {
      const { random } = context;
      const bodies = [
        () => randomBytes(random, 1_000),
        () => Buffer.from(`GET /${"x".repeat(100_000)} HTTP/1.1\r\n\r\n`),
        () => Buffer.from(`GET /healthz HTTP/1.1\r\nHost: x\r\n${"a: b\r\n".repeat(20_000)}\r\n`),
        () => Buffer.from("POST /healthz HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999\r\n\r\nabc"),
        () => Buffer.from("GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n".repeat(100)),
      ];
      await send(context.target.httpPort, context, (bodies[n % bodies.length] as () => Buffer)(), tally);
    }),
};

export const otherPorts: readonly Attack[] = [peer, http2, grpc, http];
