import { SherdError, STRING_BYTES_MAX } from "../../../core/base/index.ts";
import type { Extras, Origin } from "../extras/extras.ts";
import { type Input, openInput } from "../files/input.ts";
import type { IndexEntry } from "../indexes/index-definition.ts";
import { UNSPLIT_STRING_BYTES_MAX } from "../limits.ts";
import { type DataRecord, LeftOut } from "../record.ts";
import { problemOf } from "../types/blob.ts";
import { TRANSFER_TYPES } from "../types/table.ts";
import { holesOf } from "../values/holes.ts";
import { ChunkedValue, disposeValue, mayHaveHoles, type Value } from "../values/value.ts";
import { checkBytes, type Decode, decodeBytes, InvalidLine } from "./json-bytes.ts";
import { type KeyLine, type Line, parseLine } from "./line.ts";
import type { LineChecks, ValueChecks } from "./line-checks.ts";
import { LineWarnings } from "./line-warnings.ts";
import { linesOf } from "./lines.ts";
import { PlainLineParser } from "./plain-line.ts";

export interface ExportHandlers {
  /** Sees the lines of an export when they are first read. */
  readonly checks?: LineChecks | undefined;
  /** Called with the number of keys when a regular file has been validated, before any record is delivered. */
  onChecked(keys: number): void;
  /** The handler disposes of the values. */
  take(records: readonly DataRecord[]): Promise<void>;
  takeExtras(extras: Partial<Extras>): Promise<void>;
}

export interface ExportSummary {
  readonly keys: number;
  /** The keys that the export says it lacks. */
  readonly leftOut: LeftOut;
  /** Likely mistakes in the file, each with its line. */
  readonly warnings?: readonly string[];
}

/** Validates a file without delivering anything. */
export async function checkExport(path: string): Promise<ExportSummary> {
  const input = await openInput(path);
  return readLines(input.open(), input.name, undefined);
}

/** Reads only the first line. Returns undefined if that does not begin an export. */
export async function originOf(input: Input): Promise<Origin | undefined> {
  try {
    for await (const lines of linesOf(input.open(), input.name)) {
      while (lines.next()) {
        const line = parseUnlessBlank(lines.text(), checkBytes);
        if (line !== undefined) return line.kind === "header" ? line : undefined;
      }
    }
  } catch (error) {
    if (!(error instanceof InvalidLine)) throw error;
  }
  return undefined;
}

/** Returns the id of the cluster that an export names. */
export async function clusterOfExport(path: string): Promise<string | undefined> {
  const input = await openInput(path);
  const origin = await originOf(input);
  if (origin !== undefined) return origin.cluster;
  throw new SherdError("SHERD_EXPORT_LINE", `${input.name}: it is not an export that this sherd reads.`);
}

/** Delivers the contents of an export. A regular file is validated first; a pipe can be read only once. */
export async function readInput(input: Input, handlers: ExportHandlers): Promise<ExportSummary> {
  if (!input.isRepeatable) return readLines(input.open(), input.name, handlers, handlers.checks);
  handlers.onChecked((await readLines(input.open(), input.name, undefined, handlers.checks)).keys);
  return readLines(input.open(), input.name, handlers);
}

/** A long line may have items that are too large, which only their bytes show. */
const parseUnlessBlank = (text: string, decode: Decode): Line | undefined =>
  text.trim() === "" ? undefined : parseLine(text, text.length > UNSPLIT_STRING_BYTES_MAX ? decodeBytes : decode);

async function readLines(
  input: AsyncIterable<Buffer>,
  name: string,
  handlers: ExportHandlers | undefined,
  checks?: LineChecks,
): Promise<ExportSummary> {
  const parser = new SectionParser(handlers !== undefined, checks);
  const decode = handlers === undefined ? checkBytes : decodeBytes;
  const warnings = new LineWarnings();
  let last = 0;
  for await (const lines of linesOf(input, name)) {
    const plain = new PlainLineParser(lines.bytes, handlers !== undefined);
    while (lines.next()) {
      try {
        const line = plain.parse(lines.start) ?? parseUnlessBlank(lines.text(), decode);
        if (line === undefined) continue;
        last = lines.number;
        parser.accept(line);
        if (line.kind === "key") warnings.check(line, last, parser.database);
        else if (line.kind === "index") for (const field of line.unknownFields) warnings.noteUnknownField(field, last);
        else if (line.kind === "header" && line.expirySuspended !== undefined) warnings.noteSuspendedExpiry(last);
      } catch (error) {
        if (!(error instanceof InvalidLine)) throw error;
        last = lines.number;
        // An unfinished last line is reported as truncation below.
        if (!lines.isCut || !(parser.isInSection || parser.expectsSection))
          throw new SherdError("SHERD_EXPORT_LINE", `${name}:${last}: ${error.message}.`, { cause: error });
      }
    }
    const extras = parser.takeExtras();
    if (extras !== undefined) await handlers?.takeExtras(extras);
    if (parser.records.length > 0) await handlers?.take(parser.records.splice(0));
  }
  if (last > 0 && !parser.isInSection && !parser.expectsSection)
    return { keys: parser.keys, leftOut: parser.leftOut, warnings: warnings.describe(name) };
  const where = last === 0 ? "it is empty" : `it ends at line ${last}, after ${parser.keys} keys`;
  throw new SherdError("SHERD_EXPORT_CUT", `${name}: ${where}.`);
}

/** A key whose chunk lines are still to come. */
interface OpenValue {
  readonly line: KeyLine;
  readonly value: ChunkedValue;
  readonly checks: ValueChecks | undefined;
  chunks: number;
  zeros: number;
}

/**
 * Checks that each line is in its place, and assembles records. A value is delivered only when its last chunk has
 * arrived.
 */
class SectionParser {
  /** Complete keys in all sections so far. */
  keys = 0;
  isInSection = false;
  /** The database of the current section. */
  database = 0;
  /** The last footer has announced another section. */
  expectsSection = false;
  readonly leftOut: LeftOut = new LeftOut();
  /** What has been assembled and not taken yet. */
  readonly records: DataRecord[] = [];
  #extras: { scripts: Uint8Array[]; functions: Uint8Array[]; indexes: IndexEntry[]; users: string[] } | undefined;
  readonly #assembles: boolean;
  readonly #checks: LineChecks | undefined;
  #keysBeforeSection = 0;
  #namedInSection = new LeftOut();
  #open: OpenValue | undefined;

  constructor(assembles: boolean, checks: LineChecks | undefined) {
    this.#checks = checks;
    this.#assembles = assembles;
  }

  /** Throws InvalidLine. */
  accept(line: Line): void {
    if (this.#open !== undefined) return this.#continueValue(this.#open, line);
    if (line.kind === "header") return this.#beginSection(line.database);
    if (!this.isInSection) throw new InvalidLine("an export begins with a line that names its format");
    switch (line.kind) {
      case "key":
        return this.#beginValue(line);
      case "chunk":
        throw new InvalidLine("this chunk belongs to no key");
      case "left-out":
        this.leftOut.add(line.key);
        return this.#namedInSection.add(line.key);
      case "script":
      case "function":
      case "index":
      case "user":
        return this.#addExtra(line);
      case "footer":
        this.expectsSection = line.continues;
        return this.#endSection(line.keys, line.leftOut);
    }
  }

  #addExtra(line: Extract<Line, { kind: "script" | "function" | "index" | "user" }>): void {
    this.#extras ??= { scripts: [], functions: [], indexes: [], users: [] };
    if (line.kind === "index") {
      this.#checks?.index(line.index.args);
      this.#extras.indexes.push(line.index);
    } else if (line.kind === "user") {
      this.#checks?.user(line.text);
      this.#extras.users.push(line.text);
    } else {
      this.#checks?.code(line.kind, line.text);
      this.#extras[`${line.kind}s`].push(line.text);
    }
  }

  takeExtras(): Extras | undefined {
    const extras = this.#extras;
    this.#extras = undefined;
    return extras;
  }

  #beginSection(database: number): void {
    if (this.isInSection) throw new InvalidLine("another export begins before this one has ended");
    this.isInSection = true;
    this.database = database;
    this.#keysBeforeSection = this.keys;
    this.#namedInSection = new LeftOut();
  }

  #endSection(counted: number, leftOut: ReadonlyMap<string, number>): void {
    this.isInSection = false;
    const keys = this.keys - this.#keysBeforeSection;
    if (counted !== keys) throw new InvalidLine(`it counts ${counted} keys, but there are ${keys}`);
    for (const [reason, count] of leftOut) {
      const unnamed = count - (this.#namedInSection.byReason.get(reason)?.count ?? 0);
      if (unnamed > 0) this.leftOut.addUnnamed(reason, unnamed);
    }
  }

  #beginValue(line: KeyLine): void {
    const { key, type, items, chunks } = line;
    // A string on one line cannot be refused, and `PlainLineParser` accepts only valid items.
    const needsChecks = chunks > 0 || (type !== "string" && items.length > 0);
    const checks = needsChecks ? this.#checks?.value({ database: this.database, key }, type) : undefined;
    if (chunks > 0) {
      this.#open = { line, value: new ChunkedValue(type), checks, chunks: 0, zeros: 0 };
      return;
    }
    checks?.add(items, 0);
    checks?.end();
    this.#complete(line, line.value);
  }

  #continueValue(open: OpenValue, line: Line): void {
    const expected = open.chunks + 1;
    if (line.kind !== "chunk" || line.number !== expected) {
      throw new InvalidLine(`chunk ${expected} of ${open.line.chunks} of the preceding key must come here`);
    }
    const items = line.itemsAs(open.line.type);
    open.zeros += line.zeros;
    if (open.zeros > 0 && !mayHaveHoles(open.line.type))
      throw new InvalidLine('only the chunks of a string or a Bloom filter may have "zeros"');
    if (open.zeros > STRING_BYTES_MAX)
      throw new InvalidLine(`"zeros" adds up to ${open.zeros} bytes for this key; ${STRING_BYTES_MAX} are allowed`);
    open.checks?.add(items, line.zeros);
    if (this.#needsValue(open.line)) {
      for (const hole of holesOf(line.zeros)) open.value.add([hole]);
      for (const item of items) open.value.add(item);
    }
    open.chunks = expected;
    if (expected < open.line.chunks) return;
    open.checks?.end();
    this.#open = undefined;
    this.#complete(open.line, open.value);
  }

  #needsValue({ type }: KeyLine): boolean {
    return this.#assembles || TRANSFER_TYPES[type].module !== undefined;
  }

  #complete(line: KeyLine, assembled: Value | undefined): void {
    this.keys += 1;
    if (!this.#needsValue(line)) return;
    const { type, items } = line;
    const value = validated(
      assembled ?? (type === "string" ? (items[0]?.[0] as Uint8Array) : new ChunkedValue(type, items)),
    );
    if (this.#assembles)
      this.records.push({ database: this.database, key: line.key, value, expiresAtMs: line.expiresAtMs });
    else disposeValue(value);
  }
}

function validated(value: Value): Value {
  if (!(value instanceof ChunkedValue)) return value;
  try {
    return TRANSFER_TYPES[value.type].module?.validated(value) ?? value;
  } catch (error) {
    value.dispose();
    throw new InvalidLine(problemOf(error));
  }
}
