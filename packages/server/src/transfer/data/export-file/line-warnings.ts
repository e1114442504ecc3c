import { countOf } from "../../../terminal/output.ts";
import { quoted } from "./json-bytes.ts";
import type { KeyLine } from "./line.ts";

/** September 2001. No real key expires earlier, but 0, -1, a TTL and a time in seconds are all smaller numbers. */
const PLAUSIBLE_TIME_MS_MIN = 1e12;
/** Further kinds of warnings are dropped. Only a file with very many different unknown fields has them. */
const KINDS_MAX = 20;

const KEY_FIELDS: ReadonlySet<string> = new Set(["key", "type", "value", "chunks", "expiresAtMs", "fieldsExpireAtMs"]);

const isImplausibleTime = (ms: unknown): boolean => typeof ms === "number" && ms < PLAUSIBLE_TIME_MS_MIN;

const EARLY_KEY =
  '"expiresAtMs" is before September 2001, so the key is skipped as expired. ' +
  "It must be a Unix time in milliseconds. Omit it for a key without a TTL.";
const EARLY_FIELD =
  '"fieldsExpireAtMs" has a time before September 2001, so that field has expired. ' +
  "Each must be a Unix time in milliseconds, or 0 for a field without a TTL.";
const SUSPENDED_EXPIRY =
  "the export was taken during a migration or from a standby, while expiry was suspended. It may lack some of the source's keys, and " +
  "no copier or replayer can continue from it, so its checkpoints are skipped. The imported keys expire at their real times.";
const otherDatabase = (database: number): string =>
  `"database" is ignored on the line of a key, so the key goes to database ${database}. ` +
  "Put the keys of each database into a section whose first line names it.";

/** Collects likely mistakes in a file that a person or another program has written. They do not stop an import. */
export class LineWarnings {
  readonly #byText = new Map<string, { readonly firstLine: number; lines: number }>();

  /** `database` is that of the line's section. */
  check({ expiresAtMs, fields }: KeyLine, number: number, database: number): void {
    if (isImplausibleTime(expiresAtMs)) this.#add(EARLY_KEY, number);
    if (fields === undefined) return;
    const times = fields["fieldsExpireAtMs"];
    if (Array.isArray(times) && times.some((ms) => ms !== 0 && isImplausibleTime(ms))) this.#add(EARLY_FIELD, number);
    for (const field of Object.keys(fields)) {
      if (KEY_FIELDS.has(field)) continue;
      if (field !== "database") this.noteUnknownField(field, number);
      else if (fields[field] !== database) this.#add(otherDatabase(database), number);
    }
  }

  noteUnknownField(field: string, number: number): void {
    this.#add(`the field ${quoted(field)} is unknown, and is ignored.`, number);
  }

  noteSuspendedExpiry(number: number): void {
    this.#add(SUSPENDED_EXPIRY, number);
  }

  /** One text for each kind of mistake. `name` names the input. */
  describe(name: string): string[] {
    return [...this.#byText].map(([text, { firstLine, lines }]) => {
      const others = lines > 1 ? ` and ${countOf(lines - 1, "later line")}` : "";
      return `${name}:${firstLine}${others}: ${text}`;
    });
  }

  #add(text: string, number: number): void {
    const known = this.#byText.get(text);
    if (known !== undefined) known.lines += 1;
    else if (this.#byText.size < KINDS_MAX) this.#byText.set(text, { firstLine: number, lines: 1 });
  }
}
