import type { BaseManifest } from "../../core/archive/index.ts";
import { damaged } from "./frames.ts";
import { SEGMENTS_PER_FOLDER, type Timeline } from "./timeline.ts";

/** A day of log has 87 folders. Listing all of them every minute would take two million requests a month. */
const ROTATING_FOLDERS_MAX = 8;

const range = (first: number, last: number): number[] =>
  Array.from({ length: Math.max(0, last - first + 1) }, (_, at) => first + at);
const folderNumberOf = (segment: number): number => Math.floor(segment / SEGMENTS_PER_FOLDER);
const folderOf = (name: string): string => name.slice(0, name.lastIndexOf("/") + 1);

/** Checks by listings that a base and the log after it still exist. It downloads only the manifest. */
export class PresenceCheck {
  readonly #timeline: Timeline;
  readonly #base: BaseManifest;
  /** The last segment that an earlier run has seen. */
  #seen: number;
  /** The last folder that has had its turn. */
  #turn = 0;

  constructor(timeline: Timeline, base: BaseManifest) {
    this.#timeline = timeline;
    this.#base = base;
    this.#seen = base.firstSegment;
  }

  /**
   * Each run covers the base, the existence of each folder, the oldest segments, which a lifecycle rule removes first, and
   * those that no run has seen. The other folders take turns. See `asDamage` for the errors.
   */
  async run(lastSegment: number, signal: AbortSignal): Promise<void> {
    const [timeline, { id, groups, firstSegment }] = [this.#timeline, this.#base];
    await timeline.manifest(id);
    await this.#mustExist(groups.map(({ group }) => timeline.rowsName(id, group)));
    const [first, seen] = [folderNumberOf(firstSegment), folderNumberOf(this.#seen)];
    const turns = [...range(Math.max(first, this.#turn) + 1, seen - 1), ...range(first + 1, this.#turn)];
    const rotating = turns.slice(0, ROTATING_FOLDERS_MAX);
    const existing = new Set(await timeline.segmentFolders());
    for (const folder of range(first, folderNumberOf(lastSegment))) {
      signal.throwIfAborted();
      const start = folder * SEGMENTS_PER_FOLDER;
      const isDue = folder === first || folder >= seen || rotating.includes(folder);
      if (!isDue && existing.has(folderOf(timeline.segmentName(start)))) continue;
      const numbers = range(Math.max(start, firstSegment), Math.min(start + SEGMENTS_PER_FOLDER - 1, lastSegment));
      await this.#mustExist(numbers.map((number) => timeline.segmentName(number)));
    }
    this.#seen = lastSegment;
    this.#turn = rotating.at(-1) ?? 0;
  }

  /** The objects must be in one folder. */
  async #mustExist(names: readonly string[]): Promise<void> {
    const { objects } = this.#timeline;
    const missing = new Set(names);
    for await (const { name, bytes, unreadableClass } of objects.list(folderOf(names[0] ?? ""))) {
      if (unreadableClass !== undefined && missing.has(name))
        throw damaged(
          objects.locationOf(name),
          `is in the storage class ${unreadableClass}, which a restore cannot read`,
        );
      if (bytes > 0) missing.delete(name);
    }
    const [name] = missing;
    if (name !== undefined) throw damaged(objects.locationOf(name), "is missing or empty");
  }
}
