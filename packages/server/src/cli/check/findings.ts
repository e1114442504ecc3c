import { latin1 } from "../../core/base/index.ts";
import { describeBytes } from "../../remote/types.ts";
import { countOf, formatNumber } from "../../terminal/output.ts";
import type { ValueProblem, ValuesChecked } from "./stored-values.ts";

/** Further lines of one severity are counted but not printed. */
const PRINTED_MAX = 100;

/** Prints what `sherd check --data` finds, and counts it for the summary. */
export class Findings {
  readonly #write: (line: string) => void;
  readonly #lines = { corrupt: 0, "at risk": 0, note: 0 };
  /** A key can have several lines, and counts once. */
  readonly #corruptKeys: Set<string> = new Set();
  #keysAtRisk = 0;
  #otherProblems = 0;
  #logProblems = 0;

  constructor(write: (line: string) => void) {
    this.#write = write;
  }

  get isOk(): boolean {
    return this.#lines.corrupt + this.#lines["at risk"] + this.#logProblems === 0;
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
    this.#write(`${label}: ${key === undefined ? where : `key ${describeBytes(key)} (${where})`}: ${what}\n`);
  }

  addLogProblem(problem: string): void {
    this.#logProblems += 1;
    this.#write(`cannot apply: ${problem}\n`);
  }

  summary({ keys, values, pages }: ValuesChecked): string {
    const checked = `${countOf(keys, "key")}, ${formatNumber(values)} of them with ${countOf(pages, "page")}`;
    if (this.isOk) return `ok: ${checked}\n`;
    const found = [countOf(this.#corruptKeys.size, "corrupt key")];
    if (this.#keysAtRisk > 0)
      found.push(`${countOf(this.#keysAtRisk, "intact key")} at risk until the upgrade is finished`);
    if (this.#logProblems > 0) found.push(`${countOf(this.#logProblems, "replica")} whose log cannot be applied`);
    if (this.#otherProblems > 0) found.push(countOf(this.#otherProblems, "other problem"));
    return `${found.join(", ")}; checked ${checked}\n`;
  }
}
