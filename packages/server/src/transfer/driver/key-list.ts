import { randomBytes } from "node:crypto";
import { closeSync, openSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import * as data from "../data/index.ts";
import type { ListedKey } from "./key-set.ts";

/** A report names this many keys. With more, they all go to a file. */
const SHOWN_KEYS_MAX = 10;
const BUFFERED_CHARACTERS_MAX = 64 * 1024;

/** `12 keys: "a", "b", and 10 more` */
export const describeFirstKeys = ({ count, named }: data.KeyTally): string =>
  data.countOfKeys(count) + data.describeNames({ count, named: named.slice(0, SHOWN_KEYS_MAX) });

/**
 * Keys that a report must name completely, such as conflicts, in bounded memory. If they are many, they go to a new
 * file that `--keys-from` reads. What no file takes goes to `warn`. The owner calls `close`, also after a failure.
 */
export class KeyList extends data.KeyTally {
  /** Is set once the keys are too many for a report, unless no directory is writable. */
  file: string | undefined;
  readonly #subject: string;
  readonly #warn: (text: string) => void;
  readonly #directories: readonly string[];
  #descriptor: number | undefined;
  #hasFailed = false;
  #buffered = "";

  /** `subject`, such as "conflicts", is part of the file's name. The first writable one of `directories` gets the file. */
  constructor(subject: string, warn: (text: string) => void, directories: readonly string[] = [".", tmpdir()]) {
    super();
    this.#subject = subject;
    this.#warn = warn;
    this.#directories = directories;
  }

  override add({ database, key }: ListedKey): void {
    super.add({ database: database ?? 0, key });
    this.#buffered += `${JSON.stringify({ database, key: data.encodeBytes(key) })}\n`;
    if (this.#buffered.length > BUFFERED_CHARACTERS_MAX) this.#write();
  }

  close(): void {
    this.#write();
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    this.#descriptor = undefined;
  }

  /** `label: 12 keys: "a", "b", and 10 more`, and where they all are. It is empty without keys. Call `close` first. */
  describe(label: string): string {
    if (this.count === 0) return "";
    const places = [this.file ?? [], this.#hasFailed ? "the standard error" : []].flat().join(" and ");
    const where = places === "" ? "" : `All of them are listed in ${places}\n`;
    return `${label}: ${describeFirstKeys(this)}\n${where}`;
  }

  /** The same for `--json`. */
  fields(): object {
    return { ...data.tallyFields(this), file: this.file, ...(this.#hasFailed && { isOnStandardError: true }) };
  }

  #write(): void {
    if (this.count <= SHOWN_KEYS_MAX || this.#buffered === "") return;
    const text = this.#buffered;
    this.#buffered = "";
    if (!this.#hasFailed) {
      try {
        this.#descriptor ??= this.#create(this.#directories);
        writeFileSync(this.#descriptor, text);
        return;
      } catch (error) {
        this.#hasFailed = true;
        this.#warn(`warning: no file takes the list (${this.#subject}), so it follows: ${(error as Error).message}.\n`);
      }
    }
    this.#warn(text);
  }

  #create([directory = ".", ...others]: readonly string[]): number {
    const time = new Date().toISOString().replace(/[-:]|\.\d+/g, "");
    try {
      const path = resolve(directory, `sherd-${this.#subject}-${time}-${randomBytes(3).toString("hex")}.jsonl`);
      // The name of a key can be a secret, such as the id of a session.
      const descriptor = openSync(path, "wx", 0o600);
      this.file = path;
      return descriptor;
    } catch (error) {
      if (others.length === 0) throw error;
      return this.#create(others);
    }
  }
}
