import {
  type BaseManifest,
  extendedTo,
  type LogRun,
  type Marker,
  MarkerFinder,
  type RoundsState,
  type SegmentHeader,
  writeRun,
} from "../../core/archive/index.ts";
import { ByteWriter, utf8 } from "../../core/base/index.ts";
import { type ClusterMap, encodeMap } from "../../core/replication/cluster/index.ts";
import { essential, optional } from "./failures.ts";
import { encodeObject } from "./frames.ts";
import type { Tasks } from "./tasks.ts";
import { type Head, randomId, Timeline } from "./timeline.ts";

/** No further read begins while this much waits to be stored. */
const SEGMENT_BYTES: number = 8 * 1024 * 1024;
/** Further flushes and swaps of a segment are archived, but not listed. */
const SEGMENT_MARKERS_MAX = 1_024;

/** Another archiver has continued the archive. */
export class Superseded extends Error {}

const restoredPartOf = ({ users, settings }: ClusterMap): string => JSON.stringify([users?.list, settings]);

/** Collects runs, and appends them to a timeline. Its writes wait while the store is unavailable. */
export class SegmentWriter {
  /** The last stored segment, with the time of the stored head. */
  last: SegmentHeader | undefined;
  /** The last segment that this writer has created, or 0. */
  lastCreated = 0;
  readonly #timeline: Timeline;
  readonly #tasks: Tasks;
  readonly #seed: string;
  readonly #finder: MarkerFinder = new MarkerFinder();
  readonly #runs: ByteWriter = new ByteWriter();
  #markers: Marker[] = [];
  #map: ClusterMap | undefined;
  #mapFromMs: number;
  #hasNewMap = false;

  constructor(timeline: Timeline, last: SegmentHeader | undefined, tasks: Tasks, seed: string) {
    this.#seed = seed;
    this.#timeline = timeline;
    this.last = last;
    this.#tasks = tasks;
    this.#map = last && timeline.mapOf(last);
    this.#mapFromMs = last?.mapFromMs ?? 0;
  }

  get isFull(): boolean {
    return this.#runs.length >= SEGMENT_BYTES;
  }

  /** Whether more than the time has changed since the last segment, or entries would be restorable only by the head. */
  hasChanges({ positions }: RoundsState): boolean {
    if (positions.some(({ timeMs }) => timeMs > (this.last?.state.restorableToMs ?? 0))) return true;
    return this.#runs.length > 0 || this.#hasNewMap || positions.length !== this.last?.state.positions.length;
  }

  add(run: LogRun): void {
    writeRun(this.#runs, run);
    const [found, room] = [this.#finder.find(run), SEGMENT_MARKERS_MAX - this.#markers.length];
    this.#markers.push(...found.slice(0, room));
    if (found.length > room) this.#markers.push({ ...(this.#markers.pop() as Marker), omitsNext: true });
  }

  setMap(map: ClusterMap, timeMs: number): void {
    if (this.#map === undefined || restoredPartOf(map) !== restoredPartOf(this.#map)) {
      this.#mapFromMs = timeMs;
      this.#hasNewMap = true;
    }
    this.#map = map;
  }

  /** Nothing may be added until it has resolved. */
  async write(state: RoundsState, base?: Omit<BaseManifest, "lastSegment" | "logBytes">): Promise<SegmentHeader> {
    const timeline = this.#timeline;
    const [number, logBytes] = [(this.last?.number ?? 0) + 1, (this.last?.logBytes ?? 0) + this.#runs.length];
    const header: SegmentHeader = {
      number,
      id: randomId(),
      previousId: this.last?.id ?? "",
      state,
      logBytes,
      map: utf8(encodeMap(this.#map as ClusterMap)),
      mapFromMs: this.#mapFromMs,
      seed: this.#seed,
      markers: this.#markers,
      base: base && { ...base, lastSegment: number, logBytes },
    };
    const bytes = await encodeObject(header, this.#runs.view());
    if (
      !(await this.#tasks.retry(essential("write to the archive"), () =>
        timeline.objects.create(timeline.segmentName(number), bytes),
      ))
    )
      throw new Superseded();
    this.last = header;
    this.lastCreated = number;
    this.#runs.reset();
    this.#markers = [];
    this.#hasNewMap = false;
    if (base !== undefined) await this.mustBeNewest();
    await this.writeCopies();
    return header;
  }

  /** Copies the last segment's markers and manifest to where a listing finds them. It must precede the next segment. */
  async writeCopies(): Promise<void> {
    if (this.last === undefined) return;
    const { number, markers, base } = this.last;
    if (markers.length > 0) await this.#put(this.#timeline.markersName(number), markers);
    if (base !== undefined) await this.#put(this.#timeline.manifestName(base.id), base);
  }

  /** All runs must have been stored. It makes one attempt, and returns whether that has succeeded. */
  writeHead(restorableToMs: number, isStopped: boolean): Promise<boolean> {
    const [timeline, last] = [this.#timeline, this.last as SegmentHeader];
    const head: Head = { number: last.number, id: last.id, restorableToMs, ...(isStopped && { isStopped }) };
    return this.#tasks.once(optional("write the archive's head"), async () => {
      await timeline.objects.put(timeline.headName(restorableToMs), await encodeObject(head));
      this.last = { ...last, state: extendedTo(last.state, restorableToMs) };
    });
  }

  /**
   * Creating a segment does not prove this: there may be a newer timeline, or retention may have freed the name. An
   * archive that ends too early has lost objects, which is no sign of another archiver.
   */
  mustBeNewest(): Promise<void> {
    const [timeline, last] = [this.#timeline, this.last as SegmentHeader];
    return this.#tasks.retry(essential("read the archive"), async () => {
      if ((await Timeline.allIn(timeline.objects)).some(({ number }) => number > timeline.number))
        throw new Superseded();
      const { number, header } = await timeline.end();
      if (number > last.number || (header?.number === last.number && header.id !== last.id)) throw new Superseded();
    });
  }

  async #put(name: string, value: object): Promise<void> {
    const bytes = await encodeObject(value);
    await this.#tasks.retry(essential("write to the archive"), () => this.#timeline.objects.put(name, bytes));
  }
}
