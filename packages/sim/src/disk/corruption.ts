import { type BadContents, BLOCK_BYTES, badBlock } from "./bad-block.ts";
import { SECTOR_BYTES, type SimFile } from "./file.ts";
import { RecentFrames } from "./recent-frames.ts";

export const POSITION_PATH = "log/position";
export const isSegment = (path: string): boolean => path.endsWith(".segment");
/** The first block of a segment is its header. */
const isFrame = (path: string, position: number): boolean => isSegment(path) && position >= BLOCK_BYTES;

interface Write {
  readonly path: string;
  readonly file: SimFile;
  readonly position: number;
  readonly bytes: Uint8Array;
}

/** Corrupts the durable data of a disk, and undoes what no WAL could detect ("Limits of the fault model" in the README). */
export class Corruption {
  readonly #files: ReadonlyMap<string, SimFile>;
  readonly #recent: RecentFrames;
  #lastFrame: { readonly path: string; readonly end: number } | undefined;
  #misdirectNext: (() => number) | undefined;

  constructor(files: ReadonlyMap<string, SimFile>, clockMs: () => number) {
    this.#files = files;
    this.#recent = new RecentFrames(clockMs);
  }

  isDamaged(path: string): boolean {
    return this.#files.get(path)?.isDamaged() === true;
  }

  /** Flips one bit of the WAL's files. Like the next two methods, it returns false if it finds no data. */
  flipBit(random32: () => number): boolean {
    const found = this.#findData((path) => path.startsWith("log/"), random32);
    found?.file.damage(found.at, Uint8Array.of((found.file.bytes[found.at] as number) ^ (1 << (random32() % 8))));
    return found !== undefined;
  }

  /** Spoils one block of a file that `accepts` selects. */
  spoilBlock(accepts: (path: string) => boolean, contents: BadContents, random32: () => number): boolean {
    const found = this.#findData(accepts, random32);
    return found !== undefined && spoil(found.file, found.at, contents, random32);
  }

  /** Spoils the block in which the WAL ends. */
  spoilLastBlock(contents: BadContents, random32: () => number): boolean {
    const last = this.#lastFrame;
    const file = last && this.#files.get(last.path);
    return last !== undefined && file !== undefined && spoil(file, last.end - 1, contents, random32);
  }

  /** The next write is reported as successful, but goes to a random sector of a file in the same directory. */
  misdirectNextWrite(random32: () => number): void {
    this.#misdirectNext = random32;
  }

  // --- For SimDisk

  onWriteBegun(path: string): void {
    if (path === POSITION_PATH) this.#recent.onPositionWriteBegun();
  }

  /** Stores a write that has succeeded. */
  complete(write: Write): void {
    const { path, file, position, bytes } = write;
    const random32 = this.#misdirectNext;
    this.#misdirectNext = undefined;
    const before = random32 && file.bytes.slice(position, position + bytes.length);
    file.writeDurably(position, bytes);
    if (path === POSITION_PATH) this.#recent.onPositionWriteEnded();
    this.onWritten(write);
    if (random32 === undefined || before === undefined) return;
    file.damage(position, before);
    const directory = path.slice(0, path.lastIndexOf("/") + 1);
    const beside = this.#filesWhere((other) => other.startsWith(directory));
    const target = beside[random32() % beside.length] as SimFile;
    const at = (random32() % Math.ceil(target.bytes.length / SECTOR_BYTES)) * SECTOR_BYTES;
    target.damage(at, bytes.subarray(0, target.bytes.length - at));
  }

  /** Notes a write of which any part may have reached the disk. */
  onWritten({ path, file, position, bytes }: Write): void {
    if (!isFrame(path, position)) return;
    this.#recent.onFrameWritten(file, position, bytes.length);
    // The zeros after a frame only fill its last block.
    this.#lastFrame = { path, end: position + bytes.length };
  }

  onCrash(): void {
    this.#recent.onCrash();
    this.undoUndetectable();
  }

  /** Call this after a crash, and again before the next process reads the disk. */
  undoUndetectable(): void {
    this.#recent.undoDamage();
    const position = this.#files.get(POSITION_PATH);
    const isLost = position?.isDamaged(0, BLOCK_BYTES) === true && position.isDamaged(BLOCK_BYTES, BLOCK_BYTES);
    if (isLost && this.#filesWhere(isSegment).some((file) => file.isDamaged())) position.repair(0, BLOCK_BYTES);
  }

  #filesWhere(accepts: (path: string) => boolean): SimFile[] {
    const paths = [...this.#files.keys()].filter(accepts).sort();
    return paths.map((path) => this.#files.get(path) as SimFile).filter(({ bytes }) => bytes.length > 0);
  }

  /** Picks a byte that is not zero, because zeros may never have been written. */
  #findData(accepts: (path: string) => boolean, random32: () => number): { file: SimFile; at: number } | undefined {
    const files = this.#filesWhere(accepts).filter(({ bytes }) => bytes.some((byte) => byte !== 0));
    const file = files[random32() % files.length];
    if (file === undefined) return undefined;
    let skipped = random32() % file.bytes.reduce((count, byte) => count + Math.sign(byte), 0);
    return { file, at: file.bytes.findIndex((byte) => byte !== 0 && skipped-- === 0) };
  }
}

/** Spoils the block that has the byte `at`. Returns false if its contents stay the same. */
function spoil(file: SimFile, at: number, contents: BadContents, random32: () => number): boolean {
  const start = at - (at % BLOCK_BYTES);
  const length = Math.min(BLOCK_BYTES, file.bytes.length - start);
  file.damage(start, badBlock(contents, length, file.oldContents(start, random32()), random32));
  return file.isDamaged(start, length);
}
