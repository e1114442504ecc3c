import type { handleServerStreamingCall } from "@grpc/grpc-js";
import { utf8, utf8Bytes } from "../../../core/base/index.ts";
import type { Calls } from "../calls.ts";
import { SCAN } from "../commands.ts";
import { SCAN_KEYS } from "../limits.ts";
import { errorOf } from "./failure.ts";
import type { Operation } from "./operations.ts";
import { operate, type RunningCall, resultOfFailure } from "./outcome.ts";

interface ScanRequest {
  readonly prefix: Buffer;
  readonly from: string;
}
interface ScanReply {
  readonly keys: readonly Uint8Array[];
  readonly next: string;
}

const OF_ONE_PAGE: readonly Uint8Array[] = ["COUNT", String(SCAN_KEYS)].map(utf8Bytes);
const MATCH = utf8Bytes("MATCH");
/** The characters that must be escaped in a glob pattern. */
const SPECIAL: ReadonlySet<number> = new Set(utf8Bytes("*?[\\"));
const [BACKSLASH, STAR] = utf8Bytes("\\*") as unknown as [number, number];

function beginningWith(prefix: Uint8Array): readonly Uint8Array[] {
  if (prefix.length === 0) return [];
  const literal = Array.from(prefix).flatMap((byte) => (SPECIAL.has(byte) ? [BACKSLASH, byte] : [byte]));
  return [MATCH, Uint8Array.from([...literal, STAR])];
}

const PAGE: Operation<ScanRequest, ScanReply> = {
  commandOf: ({ prefix, from }) => ({
    spec: SCAN,
    args: [utf8Bytes(from), ...OF_ONE_PAGE, ...beginningWith(prefix)],
  }),
  messageOf: (reply) => {
    const [next, keys] = reply.type === "array" ? reply.items : [];
    if (next?.type !== "bulk" || keys?.type !== "array") return undefined;
    return { next: utf8(next.bytes), keys: keys.items.flatMap((key) => (key.type === "bulk" ? [key.bytes] : [])) };
  },
};

/** Handles the Scan stream. It reads the next page only when the client has consumed the previous one. */
export function scanIn(calls: Calls, method: string): handleServerStreamingCall<ScanRequest, ScanReply> {
  return (stream) => {
    const { prefix, from } = stream.request;
    const finished = calls.begin(method, prefix.length);
    let running: RunningCall | undefined;
    let isOver = false;
    const end = (result: string): void => {
      if (!isOver) finished(result);
      isOver = true;
    };
    const read = (at: string): void => {
      if (isOver) return;
      running = operate(
        calls,
        stream,
        PAGE,
        { prefix, from: at },
        {
          done: (page) => {
            const hasRoom = stream.write(page);
            if (page.next === "0") {
              stream.end();
              end("ok");
            } else if (hasRoom) setImmediate(read, page.next);
            else stream.once("drain", () => read(page.next));
          },
          failed: (failure) => {
            stream.emit("error", errorOf(failure));
            end(resultOfFailure(failure));
          },
        },
      );
    };
    stream.on("cancelled", () => {
      running?.abandon();
      end("CANCELLED");
    });
    read(from);
  };
}
