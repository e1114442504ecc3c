import { type ServerWritableStream, status } from "@grpc/grpc-js";
import { WATCH_MS, WATCHERS_MAX } from "./limits.ts";

export type WatchStream<Message> = Pick<
  ServerWritableStream<unknown, Message>,
  "write" | "end" | "on" | "emit" | "writableNeedDrain"
>;

/**
 * Returns the current state, as the same object while nothing changes. Returns undefined if it has ended the stream.
 */
type Poll<Message> = () => Message | undefined;

interface Watcher<Message> {
  readonly poll: Poll<Message>;
  /** The message that was sent last. */
  lastSent: Message;
}

/** Streams that get the current state, and then each change. The state has no change event, so it is polled. */
export class Watchers<Message> {
  readonly #watchers = new Map<WatchStream<Message>, Watcher<Message>>();
  #timer: NodeJS.Timeout | undefined;
  #closed = false;

  add(stream: WatchStream<Message>, poll: Poll<Message>): void {
    if (this.#closed || this.#watchers.size >= WATCHERS_MAX) {
      const why = this.#closed
        ? "this node is closing"
        : `this node already has ${WATCHERS_MAX} Watch streams; use another node`;
      stream.emit("error", Object.assign(new Error(why), { code: status.RESOURCE_EXHAUSTED, details: why }));
      return;
    }
    const lastSent = poll();
    if (lastSent === undefined) return;
    stream.write(lastSent);
    this.#watchers.set(stream, { poll, lastSent });
    stream.on("cancelled", () => this.#leave(stream));
    this.#timer ??= setInterval(() => this.#sendChanges(), WATCH_MS);
  }

  /** Sends any last change, and ends all streams. */
  close(): void {
    this.#closed = true;
    clearInterval(this.#timer);
    for (const [stream, { poll, lastSent }] of this.#watchers) {
      const last = poll();
      if (last === undefined) continue;
      if (last !== lastSent) stream.write(last);
      stream.end();
    }
    this.#watchers.clear();
  }

  #leave(stream: WatchStream<Message>): void {
    this.#watchers.delete(stream);
    if (this.#watchers.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #sendChanges(): void {
    for (const [stream, watcher] of this.#watchers) {
      // Skip a client that is not reading. It gets the newest state when it reads again.
      if (stream.writableNeedDrain) continue;
      const now = watcher.poll();
      if (now === watcher.lastSent) continue;
      if (now === undefined) {
        this.#leave(stream);
        continue;
      }
      stream.write(now);
      watcher.lastSent = now;
    }
  }
}
