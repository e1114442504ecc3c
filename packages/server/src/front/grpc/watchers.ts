import { type ServerWritableStream, status } from "@grpc/grpc-js";
import { WATCH_MS, WATCHERS_MAX } from "./limits.ts";

export type WatchStream<Message> = Pick<
  ServerWritableStream<unknown, Message>,
  "write" | "end" | "on" | "emit" | "writableNeedDrain"
>;

/**
 * Returns the current state, as the same object while nothing changes. Returns undefined if it has ended the stream.
 */
type Look<Message> = () => Message | undefined;

interface Watcher<Message> {
  readonly look: Look<Message>;
  /** The message that was sent last. */
  told: Message;
}

/** Streams that get the current state, and then each change. The state has no change event, so it is polled. */
export class Watchers<Message> {
  readonly #watchers = new Map<WatchStream<Message>, Watcher<Message>>();
  #looks: NodeJS.Timeout | undefined;
  #closed = false;

  add(stream: WatchStream<Message>, look: Look<Message>): void {
    if (this.#closed || this.#watchers.size >= WATCHERS_MAX) {
      const why = this.#closed
        ? "this node is closing"
        : `this node already has ${WATCHERS_MAX} Watch streams; use another node`;
      stream.emit("error", Object.assign(new Error(why), { code: status.RESOURCE_EXHAUSTED, details: why }));
      return;
    }
    const told = look();
    if (told === undefined) return;
    stream.write(told);
    this.#watchers.set(stream, { look, told });
    stream.on("cancelled", () => this.#leave(stream));
    this.#looks ??= setInterval(() => this.#tell(), WATCH_MS);
  }

  /** Sends any last change, and ends all streams. */
  close(): void {
    this.#closed = true;
    clearInterval(this.#looks);
    for (const [stream, { look, told }] of this.#watchers) {
      const last = look();
      if (last === undefined) continue;
      if (last !== told) stream.write(last);
      stream.end();
    }
    this.#watchers.clear();
  }

  #leave(stream: WatchStream<Message>): void {
    this.#watchers.delete(stream);
    if (this.#watchers.size > 0) return;
    clearInterval(this.#looks);
    this.#looks = undefined;
  }

  #tell(): void {
    for (const [stream, watcher] of this.#watchers) {
      // Skip a client that is not reading. It gets the newest state when it reads again.
      if (stream.writableNeedDrain) continue;
      const now = watcher.look();
      if (now === watcher.told) continue;
      if (now === undefined) {
        this.#leave(stream);
        continue;
      }
      stream.write(now);
      watcher.told = now;
    }
  }
}
