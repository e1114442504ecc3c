import { existsSync, readdirSync, readFileSync } from "node:fs";
import { mkdir, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { RateLimitedLog } from "../../core/base/index.ts";
import type { Env } from "../../core/env/index.ts";
import type { LoggedEvent } from "../../core/service/event-log/index.ts";
import { skipsSyncs } from "../../platform/syncs.ts";
import { TEMP_SUFFIX } from "../durable-file.ts";
import { parseEvents } from "./schema.ts";

/** The pause between two rounds of writes, which limits the disk work that a flood of events causes. */
const SAVE_PAUSE_MS = 200;
const SUFFIX = ".json";
const UNREADABLE = "a file of the event log cannot be read, so its events are left out";

type Parser<Event> = (json: unknown) => Event[] | undefined;

function eventsIn<Event>(text: string, parse: Parser<Event>): Event[] {
  const events = parse(JSON.parse(text));
  if (events === undefined) throw new Error("it is not a list of events");
  return events;
}

/** Keeps each list of the event log in a file, which is replaced atomically in the background. */
export class EventFiles {
  readonly #directory: string;
  readonly #warnings: RateLimitedLog;
  readonly #unsaved = new Map<string, readonly LoggedEvent[]>();
  #isSaving = false;
  #isClosed = false;
  #round: Promise<void> = Promise.resolve();

  constructor(directory: string, env: Pick<Env, "log">) {
    this.#directory = directory;
    this.#warnings = new RateLimitedLog(env);
  }

  load(): LoggedEvent[] {
    if (!existsSync(this.#directory)) return [];
    const readEvents = (path: string): LoggedEvent[] => eventsIn(readFileSync(path, "utf8"), parseEvents);
    return this.#readOrWarn(this.#directory, (path) => readdirSync(path))
      .filter((name) => name.endsWith(SUFFIX))
      .flatMap((name) => this.#readOrWarn(join(this.#directory, name), readEvents));
  }

  /** Like `load`, but it lets other work run between the files. It never rejects. */
  async loadInBackground<Event>(parse: Parser<Event>, onList: (events: Event[]) => void): Promise<void> {
    const names = await readdir(this.#directory).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") this.#warn(UNREADABLE, this.#directory, error);
      return [];
    });
    for (const name of names.filter((one) => one.endsWith(SUFFIX))) {
      const path = join(this.#directory, name);
      try {
        onList(eventsIn(await readFile(path, "utf8"), parse));
      } catch (error) {
        this.#warn(UNREADABLE, path, error);
      }
    }
  }

  /** An empty list removes its file. */
  save(listName: string, events: readonly LoggedEvent[]): void {
    this.#unsaved.set(listName, events);
    if (!this.#isSaving) void this.#saveInRounds();
  }

  /** Saves what is left. Later events are not saved. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#round;
    await this.#writeUnsaved();
  }

  async #saveInRounds(): Promise<void> {
    this.#isSaving = true;
    while (this.#unsaved.size > 0 && !this.#isClosed) {
      this.#round = this.#writeUnsaved();
      await this.#round;
      await sleep(SAVE_PAUSE_MS, undefined, { ref: false });
    }
    this.#isSaving = false;
  }

  async #writeUnsaved(): Promise<void> {
    const lists = [...this.#unsaved];
    this.#unsaved.clear();
    for (const [name, events] of lists) {
      const path = join(this.#directory, name + SUFFIX);
      try {
        if (events.length === 0) {
          await rm(path, { force: true });
          continue;
        }
        await mkdir(this.#directory, { recursive: true });
        await writeFile(path + TEMP_SUFFIX, `${JSON.stringify(events)}\n`, { flush: !skipsSyncs() });
        await rename(path + TEMP_SUFFIX, path);
      } catch (error) {
        this.#unsaved.set(name, events);
        this.#warn("a file of the event log cannot be written; the node keeps trying", path, error);
      }
    }
  }

  #readOrWarn<Item>(path: string, read: (path: string) => Item[]): Item[] {
    try {
      return read(path);
    } catch (error) {
      this.#warn(UNREADABLE, path, error);
      return [];
    }
  }

  #warn(message: string, file: string, error: unknown): void {
    this.#warnings.log(performance.now(), "warn", file, message, { file, error: String(error) });
  }
}
