import type { WriteTimes } from "../../core/archive/index.ts";
import { DATABASES, KEY_BYTES_MAX, SherdError } from "../../core/base/index.ts";
import { formatNumber } from "../../terminal/output.ts";
import * as data from "../data/index.ts";

/** A list is held in memory. These limits keep it below 1 GiB, and below the largest `Map`. */
const KEYS_MAX = 5_000_000;
const NAMES_BYTES_MAX = 512 * 1024 * 1024;

/** A key of a list. Without a database, it stands for that name in every database. */
export interface ListedKey {
  readonly database: number | undefined;
  readonly key: Uint8Array;
  /** A line of `sherd changes` also says when the key was written. */
  readonly times?: WriteTimes | undefined;
}

const ANY_DATABASE = DATABASES;
const idOf = (database: number, name: string): string => String.fromCharCode(database) + name;

/** The keys of `--keys-from`. Each has a position from 0 to `size - 1`. */
export class KeySet {
  readonly #positions: Map<string, number> = new Map();
  readonly #times: (WriteTimes | undefined)[] = [];

  get size(): number {
    return this.#positions.size;
  }

  /** The times of each key's earliest line, by position. */
  get times(): readonly (WriteTimes | undefined)[] {
    return this.#times;
  }

  add({ database = ANY_DATABASE, key, times }: ListedKey): void {
    const id = data.textOf(Buffer.concat([Buffer.of(database), key]));
    const position = this.#positions.get(id) ?? this.size;
    this.#positions.set(id, position);
    const known = this.#times[position];
    if (known === undefined || (times !== undefined && times.lastMs < known.lastMs)) this.#times[position] = times;
  }

  /** Returns the positions of the entries that stand for a key, whose name has one character per byte. */
  positionsOf(database: number, name: string): number[] {
    return [database, ANY_DATABASE].flatMap((one) => this.#positions.get(idOf(one, name)) ?? []);
  }

  *entries(): Generator<[position: number, key: ListedKey]> {
    for (const [id, position] of this.#positions) {
      const database = id.charCodeAt(0) === ANY_DATABASE ? undefined : id.charCodeAt(0);
      yield [position, { database, key: Buffer.from(id.slice(1), "latin1") }];
    }
  }
}

const ADVICE =
  'Nothing was changed. Each line must be a key, or JSON such as {"database":0,"key":"cart:1"} (docs/run/archives.md).';
const invalid = (detail: string): SherdError => new SherdError("SHERD_CONFIG_INVALID", detail, { advice: ADVICE });

/** Reads a file of plain keys, or of the JSON lines that `KeyList` and `sherd changes` write. `-` is standard input. */
export async function readKeySet(path: string): Promise<KeySet> {
  const [input, keys] = [await data.openInput(path), new KeySet()];
  let [bytes, number] = [0, 0];
  try {
    for await (const lines of data.linesOf(input.open(), input.name)) {
      while (lines.next()) {
        number = lines.number;
        const listed = parseLine(lines.text());
        if (listed === undefined) continue;
        keys.add(listed);
        bytes += listed.key.length;
        if (keys.size > KEYS_MAX || bytes > NAMES_BYTES_MAX) throw tooLong(input.name);
      }
    }
  } catch (error) {
    if (error instanceof data.InvalidLine) throw invalid(`${input.name}:${number}: ${error.message}.`);
    // The advice of these errors is about exports.
    const isOdd = error instanceof SherdError && ["SHERD_EXPORT_LINE", "SHERD_EXPORT_CUT"].includes(error.code);
    throw isOdd ? invalid(error.detail) : error;
  }
  if (keys.size === 0) throw invalid(`${input.name} lists no keys.`);
  return keys;
}

const tooLong = (name: string): SherdError =>
  new SherdError(
    "SHERD_CONFIG_INVALID",
    `${name} lists more than ${formatNumber(KEYS_MAX)} keys, or ${NAMES_BYTES_MAX / 2 ** 20} MiB of names.`,
    { advice: "Split the file, and run the command for each part." },
  );

/** Blanks belong to a plain key, because without them it would name another one. A hash tag also begins with `{`. */
function parseLine(line: string): ListedKey | undefined {
  if (line.trim() === "") return undefined;
  if (!/^\s*\{\s*"/.test(line)) return { database: undefined, key: data.decodeBytes(line, KEY_BYTES_MAX, "the key") };
  let fields: Partial<Record<"database" | "key" | "op" | "after" | "time", unknown>>;
  try {
    fields = JSON.parse(line) as typeof fields;
  } catch {
    throw new data.InvalidLine("the line begins like JSON, but is not valid");
  }
  const { database, key, op, after, time } = fields;
  if (op === "cursor") return undefined;
  const isValid = typeof database === "number" && Number.isInteger(database) && database >= 0 && database < DATABASES;
  if (database !== undefined && !isValid)
    throw new data.InvalidLine(`"database" must be a number from 0 to ${DATABASES - 1}`);
  const [afterMs, lastMs] = [Date.parse(String(after)), Date.parse(String(time))];
  return {
    database: isValid ? database : undefined,
    key: data.decodeBytes(key, KEY_BYTES_MAX, '"key"'),
    times: isValid && afterMs < lastMs ? { afterMs, lastMs } : undefined,
  };
}
