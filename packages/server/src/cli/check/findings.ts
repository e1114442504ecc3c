import { isUtf8 } from "node:buffer";
import { latin1 } from "../../core/base/index.ts";
import { describeBytes } from "../../remote/types.ts";
import { countOf, formatNumber } from "../../terminal/output.ts";
import type { ValueProblem, ValuesChecked } from "./stored-values.ts";

/** Further lines of one severity are counted but not printed. */
const PRINTED_MAX = 100;

interface Finding {
  readonly severity: "corrupt" | "at risk" | "note";
  readonly shard: number;
  readonly database: number;
  readonly slot: number;
  readonly key?: string;
  /** Replaces `key` if the key is not UTF-8. */
  readonly keyBase64?: string;
  readonly message: string;
}

/** The output of `sherd check --data --json`. The counts include the findings that are not listed. */
export interface DataReport {
  readonly ok: boolean;
  readonly checked: ValuesChecked;
  readonly corruptKeys: number;
  readonly keysAtRisk: number;
  readonly otherProblems: number;
  readonly findings: readonly Finding[];
  readonly logProblems: readonly string[];
}

const keyField = (key: Buffer): Pick<Finding, "key" | "keyBase64"> =>
  isUtf8(key) ? { key: key.toString() } : { keyBase64: key.toString("base64") };

/** Prints what `sherd check --data` finds, and counts it for the summary. */
export class Findings {
  readonly #write: (line: string) => void;
  readonly #lines = { corrupt: 0, "at risk": 0, note: 0 };
  /** A key can have several lines, and counts once. */
  readonly #corruptKeys: Set<string> = new Set();
  #keysAtRisk = 0;
  #otherProblems = 0;
  readonly #logProblems: string[] = [];
  readonly #printed: Finding[] = [];

  constructor(write: (line: string) => void) {
    this.#write = write;
  }

  get isOk(): boolean {
    return this.#lines.corrupt + this.#lines["at risk"] + this.#logProblems.length === 0;
  }

  /** If a key is both corrupt and at risk, the caller must add the corruption first. The risk is then not reported. */
  add({ storedDb: { group, database }, slot, key, what, severity }: ValueProblem): void {
    const where = `shard ${group}, database ${database}, slot ${slot}`;
    if (key !== undefined) {
      const id = `${where} ${latin1(key)}`;
      if (severity === undefined) this.#corruptKeys.add(id);
      else if (this.#corruptKeys.has(id)) return;
      else if (severity === "at risk") this.#keysAtRisk += 1;
    } else if (severity === undefined) this.#otherProblems += 1;
    const label = severity ?? "corrupt";
    this.#lines[label] += 1;
    if (this.#lines[label] > PRINTED_MAX) return;
    const named = key && keyField(Buffer.from(key));
    this.#printed.push({ severity: label, shard: group, database, slot, ...named, message: what });
    this.#write(`${label}: ${key === undefined ? where : `key ${describeBytes(key)} (${where})`}: ${what}\n`);
  }

  addLogProblem(problem: string): void {
    this.#logProblems.push(problem);
    this.#write(`cannot apply: ${problem}\n`);
  }

  report(checked: ValuesChecked): DataReport {
    return {
      ok: this.isOk,
      checked,
      corruptKeys: this.#corruptKeys.size,
      keysAtRisk: this.#keysAtRisk,
      otherProblems: this.#otherProblems,
      findings: this.#printed,
      logProblems: this.#logProblems,
    };
  }

  summary({ keys, values, pages }: ValuesChecked): string {
    const checked = `${countOf(keys, "key")}, ${formatNumber(values)} of them with ${countOf(pages, "page")}`;
    if (this.isOk) return `ok: ${checked}\n`;
    const found = [countOf(this.#corruptKeys.size, "corrupt key")];
    if (this.#keysAtRisk > 0) found.push(`${countOf(this.#keysAtRisk, "intact key")} at risk until the upgrade`);
    if (this.#logProblems.length > 0)
      found.push(`${countOf(this.#logProblems.length, "replica")} whose log cannot be applied`);
    if (this.#otherProblems > 0) found.push(countOf(this.#otherProblems, "other problem"));
    return `${found.join(", ")}; checked ${checked}\n`;
  }
}
