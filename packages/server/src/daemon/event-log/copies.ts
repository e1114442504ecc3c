import { capacityOf, type NodeEvent, type StreamHeads, streamsOf } from "../../core/service/event-log/index.ts";
import type { EventFiles } from "./files.ts";
import { parseCopies } from "./schema.ts";

/** The events of this many removed nodes are kept, of those whose last events are the latest. */
export const REMOVED_ORIGINS_MAX = 32;

/** The copies that this node keeps of other nodes' events. Each stream has its own limit and its own file. */
export class EventCopies {
  readonly #files: Pick<EventFiles, "save" | "loadInBackground">;
  readonly #isMember: (origin: string) => boolean;
  readonly #streams = new Map<string, readonly NodeEvent[]>();
  #loading: Promise<void> | undefined;
  #isLoaded = false;

  constructor(files: Pick<EventFiles, "save" | "loadInBackground">, isMember: (origin: string) => boolean) {
    this.#files = files;
    this.#isMember = isMember;
  }

  get isLoaded(): boolean {
    return this.#isLoaded;
  }

  /** The first call reads the files, so that they do not delay the node's start. */
  load(): Promise<void> {
    this.#loading ??= this.#files
      .loadInBackground(parseCopies, (events) => {
        for (const [name, stream] of streamsOf(events)) this.#streams.set(name, stream);
      })
      .then(() => {
        this.#isLoaded = true;
      });
    return this.#loading;
  }

  /** No stream is empty. */
  streams(): (readonly NodeEvent[])[] {
    return [...this.#streams.values()];
  }

  ofRemovedNodes(): (readonly NodeEvent[])[] {
    return this.streams().filter((stream) => !this.#isMember(lastOf(stream).origin));
  }

  heads(): StreamHeads {
    return Object.fromEntries([...this.#streams].map(([name, stream]) => [name, lastOf(stream).sequence]));
  }

  /** Call it only when the copies are loaded. Events that are already here have no effect. */
  add(events: readonly NodeEvent[]): void {
    for (const [name, added] of streamsOf(events)) {
      const merged = streamsOf([...(this.#streams.get(name) ?? []), ...added]).get(name) as NodeEvent[];
      const kept = merged.slice(-capacityOf(lastOf(added)));
      this.#streams.set(name, kept);
      this.#files.save(name, kept);
    }
    if (events.length > 0) this.#forgetOldestOrigins();
  }

  #forgetOldestOrigins(): void {
    const latestFirst = this.ofRemovedNodes()
      .map(lastOf)
      .sort((left, right) => right.atMs - left.atMs);
    const forgotten = [...new Set(latestFirst.map(({ origin }) => origin))].slice(REMOVED_ORIGINS_MAX);
    for (const [name, stream] of this.#streams) {
      if (!forgotten.includes(lastOf(stream).origin)) continue;
      this.#streams.delete(name);
      this.#files.save(name, []);
    }
  }
}

const lastOf = (stream: readonly NodeEvent[]): NodeEvent => stream.at(-1) as NodeEvent;
