import type { Socket } from "node:net";
import { smallCopy } from "../../core/base/index.ts";

const KIB = 1024;
/** What one read of a socket brings at most. */
const READ_BYTES = 64 * KIB;

/** All sockets are read into this buffer: Node would allocate 64 KiB for each read, and most bring a short command. */
const arrivals = new ArrayBuffer(READ_BYTES);

/**
 * Gives what the socket receives to `take`, for the time of the call, and as plain views: core relies on `slice` being a copy, and making views
 * of them is twice as fast as of a Buffer. With TLS, what was read before a pause still comes: up to READ_BYTES.
 */
export function onLentChunk(socket: Socket, take: (chunk: Uint8Array) => void): void {
  if (readInto(Buffer.from(arrivals), socket, (count) => take(new Uint8Array(arrivals, 0, count)))) socket.resume();
  else socket.on("data", (chunk) => take(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length)));
}

/** The same for keeps. */
export function onChunk(socket: Socket, take: (chunk: Uint8Array) => void): void {
  onLentChunk(socket, (chunk) => take(smallCopy(chunk)));
}

/**
 * What `onread` of `net.connect` does, for any socket: accepted ones can not be given this option, so its fields are set
 * here. False on a version of Node that does not have them, or for a socket that has already received something.
 */
function readInto(buffer: Buffer, socket: Socket, onRead: (count: number) => void): boolean {
  const fields = new Map(Object.getOwnPropertySymbols(socket).map((symbol) => [symbol.description, symbol]));
  const [own, callback] = [fields.get("kBuffer"), fields.get("kBufferCb")];
  const { _handle: handle } = socket as unknown as { _handle: { useUserBuffer?(buffer: Buffer): void } | null };
  if (own === undefined || callback === undefined || handle?.useUserBuffer === undefined) return false;
  if (socket.readableLength > 0) return false;
  Object.assign(socket, { [own]: buffer, [callback]: onRead });
  handle.useUserBuffer(buffer);
  return true;
}
