import { randomBytes } from "node:crypto";
import { crc32 } from "node:zlib";
import {
  type BaseGroup,
  type BaseManifest,
  type Doubt,
  extendedTo,
  type Marker,
  type SegmentHeader,
} from "../../core/archive/index.ts";
import { type GroupId, SherdError } from "../../core/base/index.ts";
import { type ClusterMap, decodeMap } from "../../core/replication/cluster/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import { asDamage, damaged, decodeFrames } from "./frames.ts";

const ROOT = "archive/";
/** One page of an S3 listing. */
export const SEGMENTS_PER_FOLDER = 1_000;
/** The head gets a new name this often, because a store may limit the versions of one object. */
const HEAD_NAME_MS: number = 30 * 60_000;
/** This much of an object is read first to get its JSON. */
const FIRST_READ_BYTES: number = 64 * 1024;

/** Extends the restorable time of the last segment, and shows that this segment has existed. */
export interface Head {
  readonly number: number;
  readonly id: string;
  readonly restorableToMs: number;
  /** Its archiver has stopped, so another need not wait. */
  readonly isStopped?: true;
}

export interface Segment {
  readonly header: SegmentHeader;
  readonly runs: Uint8Array;
}

export interface TimelineEnd {
  /** The last segment that is known to have been written, or 0. */
  readonly number: number;
  /** The last header that can be read, with the head's time. */
  readonly header: SegmentHeader | undefined;
  /** The archiver that wrote this header has stopped. */
  readonly isStopped?: true;
}

const padded = (value: number, digits = 12): string => String(value).padStart(digits, "0");
export const randomId = (): string => randomBytes(8).toString("hex");
export const newBaseId = (firstSegment: number): string => `${padded(firstSegment)}-${randomId()}`;
export const firstSegmentOf = (baseId: string): number => Number.parseInt(baseId, 10);

/** Returns what the pattern's group matches in each name. Objects of other programs are thus ignored. */
const partsOf = (names: readonly string[], pattern: RegExp): string[] =>
  names.flatMap((name) => pattern.exec(name)?.[1] ?? []);

/** Names and reads the objects of one timeline (docs/formats/archive.md). See `asDamage` for the errors. */
export class Timeline {
  readonly objects: ObjectStore;
  readonly number: number;
  /** The only head of release 0.4.0. It is read, but never written. */
  readonly fixedHeadName: string;
  readonly startName: string;
  readonly #folder: string;

  constructor(objects: ObjectStore, number: number) {
    this.objects = objects;
    this.number = number;
    this.#folder = `${ROOT}${padded(number, 8)}/`;
    this.fixedHeadName = `${this.#folder}head`;
    this.startName = `${this.#folder}start`;
  }

  /** Like all lists of this class, it has the oldest first. */
  static async allIn(objects: ObjectStore): Promise<Timeline[]> {
    return partsOf(await objects.folders(ROOT), /\/(\d{8})\/$/).map((part) => new Timeline(objects, Number(part)));
  }

  segmentName(number: number): string {
    return `${this.#folder}log/${padded(Math.floor(number / SEGMENTS_PER_FOLDER), 9)}/${padded(number)}.segment`;
  }

  headName(restorableToMs: number): string {
    return `${this.#folder}heads/${padded(Math.floor(restorableToMs / HEAD_NAME_MS))}.head`;
  }

  doubtsName(baseId: string): string {
    return `${this.#folder}doubts/${baseId}.doubts`;
  }

  markersName(segment: number): string {
    return `${this.#folder}markers/${padded(segment)}.markers`;
  }

  manifestName(baseId: string): string {
    return `${this.#folder}bases/${baseId}.manifest`;
  }

  rowsName(baseId: string, group: GroupId): string {
    return `${this.#folder}rows/${baseId}/${group}.rows`;
  }

  rowsNames(baseId: string): Promise<string[]> {
    return this.#list(`${this.#folder}rows/${baseId}/`);
  }

  async idsWithManifest(): Promise<string[]> {
    return partsOf(await this.#list(`${this.#folder}bases/`), /\/(\d{12}-\w{16})\.manifest$/);
  }

  async headNames(): Promise<string[]> {
    return partsOf(await this.#list(`${this.#folder}heads/`), /^(.*\/\d{12}\.head)$/);
  }

  segmentFolders(): Promise<string[]> {
    return this.objects.folders(`${this.#folder}log/`);
  }

  async idsWithDoubts(): Promise<string[]> {
    return partsOf(await this.#list(`${this.#folder}doubts/`), /\/(\d{12}-\w{16})\.doubts$/);
  }

  async idsWithRows(): Promise<string[]> {
    return partsOf(await this.objects.folders(`${this.#folder}rows/`), /\/(\d{12}-\w{16})\/$/);
  }

  async segmentsWithMarkers(): Promise<number[]> {
    return partsOf(await this.#list(`${this.#folder}markers/`), /\/(\d{12})\.markers$/).map(Number);
  }

  /** Yields the numbers of the existing segments, one folder at a time. */
  async *segments(order: "ascending" | "descending"): AsyncGenerator<number[]> {
    const inOrder = <Item>(items: Item[]): Item[] => (order === "ascending" ? items : items.reverse());
    for (const folder of inOrder(await this.segmentFolders()))
      yield inOrder(partsOf(await this.#list(folder), /\/(\d{12})\.segment$/).map(Number));
  }

  async end(): Promise<TimelineEnd> {
    const found = await this.head().catch(asDamage);
    const head = found instanceof SherdError ? undefined : found;
    let number = head?.number ?? 0;
    for await (const segments of this.segments("descending")) {
      for (const segment of segments) {
        number = Math.max(number, segment);
        const header = await this.header(segment).catch(asDamage);
        if (header instanceof SherdError) continue;
        return {
          number,
          header: { ...header, state: extendedTo(header.state, head?.id === header.id ? head.restorableToMs : 0) },
          ...(head?.id === header.id && head.isStopped && { isStopped: true }),
        };
      }
    }
    return { number, header: undefined };
  }

  /** Returns the manifests that can be read. The times of another base are restored from an earlier one. */
  async bases(): Promise<BaseManifest[]> {
    const bases: BaseManifest[] = [];
    for (const id of await this.idsWithManifest()) {
      const base = await this.manifest(id).catch(asDamage);
      if (!(base instanceof SherdError)) bases.push(base);
    }
    return bases;
  }

  /** Archivers of different releases may have taken turns, so either kind of head can be the later one. */
  async head(): Promise<Head | undefined> {
    const read = async (name: string) => (await this.#json(name)) as Head | undefined;
    const name = (await this.headNames()).at(-1);
    const head = name === undefined ? undefined : await read(name);
    if (head === undefined) return read(this.fixedHeadName);
    const fixed = await read(this.fixedHeadName).catch(asDamage);
    if (fixed === undefined || fixed instanceof SherdError) return head;
    return (fixed.number - head.number || fixed.restorableToMs - head.restorableToMs) > 0 ? fixed : head;
  }

  /** A mark that is corrupt still makes its base doubtful. */
  async doubts({ id, groups }: BaseManifest): Promise<readonly Doubt[]> {
    const name = this.doubtsName(id);
    const found = await this.#json(name).catch(asDamage);
    if (!(found instanceof SherdError)) return (found ?? []) as Doubt[];
    const reason = `the base has the mark ${this.objects.locationOf(name)}, which is corrupt`;
    return groups.map(({ group }) => ({ group, reason }));
  }

  mapOf({ map, number }: SegmentHeader): ClusterMap {
    return decodeMap(Buffer.from(map), this.objects.locationOf(this.segmentName(number)));
  }

  /** Returns the first segment that retention has kept. It tells removed objects from lost ones. */
  async start(): Promise<number> {
    return ((await this.#json(this.startName)) as { number: number } | undefined)?.number ?? 1;
  }

  async manifest(baseId: string): Promise<BaseManifest> {
    return (await this.#requiredJson(this.manifestName(baseId))) as BaseManifest;
  }

  async markers(segment: number): Promise<readonly Marker[]> {
    return (await this.#requiredJson(this.markersName(segment))) as Marker[];
  }

  async header(number: number): Promise<SegmentHeader> {
    return this.#checked((await this.#requiredJson(this.segmentName(number))) as SegmentHeader, number);
  }

  async segment(number: number): Promise<Segment> {
    const segment = await this.findSegment(number);
    if (segment === undefined) throw this.#damaged(this.segmentName(number), "is missing");
    return segment;
  }

  async findSegment(number: number): Promise<Segment | undefined> {
    const name = this.segmentName(number);
    const bytes = await this.objects.get(name);
    if (bytes === undefined) return undefined;
    const frames: Buffer[] = [];
    for await (const frame of decodeFrames([bytes], this.objects.locationOf(name))) frames.push(frame);
    const [json, runs] = frames;
    if (json === undefined || runs === undefined) throw this.#damaged(name, "is truncated");
    return { header: this.#checked(JSON.parse(json.toString()) as SegmentHeader, number), runs };
  }

  mustFollow(header: SegmentHeader, previousId: string): void {
    if (header.previousId !== previousId)
      throw this.#damaged(this.segmentName(header.number), "does not continue the previous segment");
  }

  async *chunks(baseId: string, expected: BaseGroup): AsyncGenerator<Uint8Array> {
    const name = this.rowsName(baseId, expected.group);
    let [bytes, checksum] = [0, 0];
    for await (const chunk of decodeFrames(this.objects.read(name), this.objects.locationOf(name))) {
      [bytes, checksum] = [bytes + chunk.length, crc32(chunk, checksum)];
      yield chunk;
    }
    if (bytes !== expected.bytes || checksum !== expected.checksum)
      throw this.#damaged(name, "does not match its manifest");
  }

  #checked(header: SegmentHeader, number: number): SegmentHeader {
    if (header.number !== number) throw this.#damaged(this.segmentName(number), "has the contents of another object");
    return header;
  }

  async #requiredJson(name: string): Promise<unknown> {
    const value = await this.#json(name);
    if (value === undefined) throw this.#damaged(name, "is missing");
    return value;
  }

  async #json(name: string): Promise<unknown> {
    const { objects } = this;
    const start = await objects.get(name, FIRST_READ_BYTES);
    if (start === undefined) return undefined;
    async function* withRest(first: Uint8Array): AsyncGenerator<Uint8Array> {
      yield first;
      if (first.length === FIRST_READ_BYTES) yield ((await objects.get(name)) ?? first).subarray(first.length);
    }
    const { value } = await decodeFrames(withRest(start), objects.locationOf(name)).next();
    if (value === undefined) throw this.#damaged(name, "is truncated");
    return JSON.parse(value.toString());
  }

  async #list(folder: string): Promise<string[]> {
    const names: string[] = [];
    for await (const { name } of this.objects.list(folder)) names.push(name);
    return names;
  }

  #damaged(name: string, problem: string): SherdError {
    return damaged(this.objects.locationOf(name), problem);
  }
}
