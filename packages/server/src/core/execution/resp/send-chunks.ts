/** Chunks are gathered into writes of up to this size, because a system call costs more than copying one. */
const GATHERED_BYTES_MAX: number = 256 * 1024;

/** All connections share this buffer, until a socket keeps it. */
let spare: Uint8Array | undefined;

/** Passes the chunks' bytes to `send`, as `ReplyWriter.sendTo` does. It needs no new buffer while the socket keeps up. */
export function sendChunks(chunks: readonly Uint8Array[], send: (bytes: Uint8Array) => boolean): void {
  let [first, length] = [0, 0];
  for (let next = 1; next <= chunks.length; next += 1) {
    length += (chunks[next - 1] as Uint8Array).length;
    if (next < chunks.length && length + (chunks[next] as Uint8Array).length <= GATHERED_BYTES_MAX) continue;
    if (length > GATHERED_BYTES_MAX) send(chunks[first] as Uint8Array);
    else sendGathered(chunks.slice(first, next), length, send);
    [first, length] = [next, 0];
  }
}

function sendGathered(chunks: readonly Uint8Array[], length: number, send: (bytes: Uint8Array) => boolean): void {
  const buffer = spare !== undefined && spare.length >= length ? spare : new Uint8Array(length);
  spare = undefined;
  let at = 0;
  for (const chunk of chunks) {
    buffer.set(chunk, at);
    at += chunk.length;
  }
  if (send(buffer.subarray(0, length))) spare = buffer;
}
