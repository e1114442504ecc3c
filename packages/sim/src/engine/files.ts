import { bytesEqual } from "sherd/core/base";
import type { Files } from "sherd/platform/leveldb";
import { type BadContents, BLOCK_BYTES, badBlock } from "../disk/index.ts";
import type { Random } from "../world/index.ts";
import { Content } from "./content.ts";

/** The unit in which the disk loses data. */
const PAGE_BYTES = 4096;

/** One file at one moment. */
interface FileState {
  readonly content: Content;
  readonly size: number;
  /** The number of durable bytes. */
  readonly synced: number;
  /** Whether the file's directory entry is synced. */
  readonly named: boolean;
}

type Names = ReadonlyMap<string, FileState>;

interface State {
  readonly files: Names;
  /** Files whose removal is not synced. */
  readonly removed: Names;
}

const EMPTY: State = { files: new Map(), removed: new Map() };

/** What a power failure may do to unsynced bytes. */
const HARMS = ["kept", "cut", "dropped", "pages zeroed", "rubbish"] as const;

/**
 * The directory of a database on a simulated disk. A whole step of the engine runs at one instant of virtual time, but
 * a crash may interrupt it anywhere. The class therefore keeps every state since the last delivered reply, and a crash
 * picks one of them.
 */
export class EngineFiles {
  /** The states that a crash may leave. The last one is the current state. */
  #states: State[] = [EMPTY];
  /** The number of earlier states that were discarded. */
  #forgotten = 0;
  /** The last file of each kind that was deleted or replaced. A new file may get its blocks. */
  readonly #deleted = new Map<string, Content>();

  /** Returns a directory with durable copies of the files. */
  static of(files: Iterable<readonly [name: string, bytes: Uint8Array]>): EngineFiles {
    const states = new Map<string, FileState>();
    for (const [name, bytes] of files) {
      const size = bytes.length;
      states.set(name, { content: new Content(bytes.slice(), size), size, synced: size, named: true });
    }
    const directory = new EngineFiles();
    directory.#restart({ files: states, removed: new Map() });
    return directory;
  }

  /** The number of the current state, which increases with every change. */
  get position(): number {
    return this.#forgotten + this.#states.length - 1;
  }

  /** Marks the changes up to `position` as observed, so that a crash can no longer pick an earlier state. */
  certain(position: number): void {
    const count = position - this.#forgotten;
    if (count <= 0) return;
    this.#states.splice(0, count);
    this.#forgotten += count;
  }

  get bytes(): number {
    let bytes = 0;
    for (const { size } of this.#now.files.values()) bytes += size;
    return bytes;
  }

  get empty(): boolean {
    return this.#now.files.size === 0;
  }

  clear(): void {
    this.#restart(EMPTY);
  }

  /** Returns an independent directory with the same files. */
  copy(): EngineFiles {
    const copy = new EngineFiles();
    copy.#restart({ files: ownContents(this.#now.files), removed: new Map() });
    return copy;
  }

  /** Simulates a killed process. The next process sees its writes, but unsynced data may still be lost later. */
  kill(random: Random): void {
    const { files, removed } = this.#choose(random);
    this.#restart({ files: ownContents(files), removed });
  }

  /**
   * Simulates a power failure. Unsynced data is kept, lost or corrupted, unsynced new files may vanish, and deleted
   * files may reappear.
   */
  losePower(random: Random): void {
    const { files, removed } = this.#choose(random);
    const after = new Map<string, FileState>();
    for (const [name, file] of files) {
      if (!file.named && random.chance(0.5)) continue;
      const content = spoil(file, random);
      after.set(name, { content, size: content.size, synced: content.size, named: true });
    }
    for (const [name, file] of removed) {
      if (!after.has(name) && random.chance(0.5)) after.set(name, { ...file, named: true });
    }
    this.#restart({ files: ownContents(after), removed: new Map() });
  }

  /** Flips one bit in a file whose name has the given suffix. Returns false if all such files are empty. */
  flipBit(random: Random, ending = ""): boolean {
    const files = [...this.#now.files].filter(([name, { size }]) => name.endsWith(ending) && size > 0);
    if (files.length === 0) return false;
    const { content, size } = random.pick(files)[1];
    const at = random.below(size);
    content.bytes[at] = (content.bytes[at] as number) ^ (1 << random.below(8));
    return true;
  }

  /**
   * Spoils one block of any file. Files only grow, so old contents are either a part of the block followed by zeros, or
   * the same block of a deleted file. Returns false if nothing has changed.
   */
  spoilBlock(contents: BadContents, random: Random): boolean {
    const files = [...this.#now.files].filter(([, { size }]) => size > 0);
    if (files.length === 0) return false;
    const [name, { content, size }] = random.pick(files);
    // The last block matters most, because its loss can look like an interrupted append.
    const at = random.chance(0.5) ? size - 1 : random.below(size);
    const start = at - (at % BLOCK_BYTES);
    const block = content.bytes.subarray(start, start + BLOCK_BYTES);
    const deleted = random.chance(0.5) ? this.#deleted.get(kindOf(name)) : undefined;
    const old = deleted?.bytes.subarray(start) ?? block.subarray(0, random.below(block.length));
    const bad = badBlock(contents, block.length, old, () => random.u32());
    if (bytesEqual(bad, block)) return false;
    block.set(bad);
    return true;
  }

  /** Returns the file interface that LevelDB uses in one process. Only the last component of a path matters. */
  mount(): Files {
    const handles = new Map<number, { readonly name: string; readonly content: Content }>();
    let last = 0;
    const handleOf = (file: number): { readonly name: string; readonly content: Content } => {
      const handle = handles.get(file);
      if (handle === undefined) throw new Error(`there is no open file ${file}`);
      return handle;
    };
    return {
      open: (path, write) => {
        const name = nameOf(path);
        const content = write ? new Content() : this.#file(name).content;
        if (write) this.#change(name, { content, size: 0, synced: 0, named: false });
        last += 1;
        handles.set(last, { name, content });
        return last;
      },
      read: (file, to, at, bytes, offset) => {
        const found = handleOf(file).content.bytes.subarray(offset, offset + bytes);
        to.set(found, at);
        return found.length;
      },
      write: (file, from, at, bytes) => {
        const { name, content } = handleOf(file);
        content.append(from.subarray(at, at + bytes));
        this.#change(name, { ...this.#file(name), size: content.size });
      },
      sync: (file, created, serve) => {
        const { name, content } = handleOf(file);
        const synced = content.size;
        serve?.();
        this.#change(name, { ...this.#file(name), synced });
        if (created) this.#syncNames();
      },
      close: (file) => {
        handles.delete(file);
      },
      size: (path) => this.#file(nameOf(path)).size,
      remove: (path) => {
        const name = nameOf(path);
        const file = this.#file(name);
        const files = new Map(this.#now.files);
        files.delete(name);
        this.#deleted.set(kindOf(name), file.content);
        const removed = file.named ? new Map(this.#now.removed).set(name, file) : this.#now.removed;
        this.#states.push({ files, removed });
      },
      rename: (from, to) => {
        const file = this.#file(nameOf(from));
        const files = new Map(this.#now.files);
        const replaced = files.get(nameOf(to));
        if (replaced !== undefined) this.#deleted.set(kindOf(nameOf(to)), replaced.content);
        files.delete(nameOf(from));
        files.set(nameOf(to), file);
        this.#states.push({ files, removed: this.#now.removed });
        this.#syncNames();
      },
      makeDirectory: () => undefined,
      list: () => [...this.#now.files.keys()].sort(),
    };
  }

  get #now(): State {
    return this.#states.at(-1) as State;
  }

  #file(name: string): FileState {
    const file = this.#now.files.get(name);
    if (file === undefined) throw Object.assign(new Error(`ENOENT: no such file, ${name}`), { code: "ENOENT" });
    return file;
  }

  #change(name: string, file: FileState): void {
    this.#states.push({ files: new Map(this.#now.files).set(name, file), removed: this.#now.removed });
  }

  #syncNames(): void {
    const files = [...this.#now.files].map(([name, file]) => [name, { ...file, named: true }] as const);
    this.#states.push({ files: new Map(files), removed: new Map() });
  }

  /** Picks the state at the time of a crash, which is the current state at least half of the time. */
  #choose(random: Random): State {
    return random.chance(0.5) ? this.#now : random.pick(this.#states);
  }

  #restart(state: State): void {
    this.#forgotten = this.position + 1;
    this.#states = [state];
  }
}

const nameOf = (path: string): string => path.slice(path.lastIndexOf("/") + 1);

const kindOf = (name: string): string => name.replace(/\d+/, "");

/** Copies the files' contents, so that no other state shares them. */
function ownContents(files: Names): Names {
  return new Map([...files].map(([name, file]) => [name, { ...file, content: file.content.copy(file.size) }]));
}

function spoil({ content, size, synced }: FileState, random: Random): Content {
  const spoilt = content.copy(size);
  if (size === synced) return spoilt;
  const at = synced + random.below(size - synced);
  switch (random.pick(HARMS)) {
    case "cut":
      return content.copy(at);
    case "dropped":
      return content.copy(synced);
    case "pages zeroed":
      for (let page = Math.floor(synced / PAGE_BYTES) * PAGE_BYTES; page < size; page += PAGE_BYTES) {
        if (random.chance(0.5)) spoilt.bytes.fill(0, Math.max(page, synced), page + PAGE_BYTES);
      }
      return spoilt;
    case "rubbish":
      for (let byte = at; byte < size; byte += 1) spoilt.bytes[byte] = random.below(256);
      return spoilt;
    default:
      return spoilt;
  }
}
