/** Refuses the options that a call does not know. JavaScript would silently ignore them, as in `{ ttl: 60 }`. */

const UNKNOWN_OPTION = "SHERD_CLIENT_UNKNOWN_OPTION";
/** A name counts as a misspelling of an option if this many edits of single letters turn it into that option. */
const EDITS_MAX = 2;

/** The names that other clients use for an option, in lower case. */
const OTHER_NAMES: ReadonlyMap<string, RegExp> = new Map([
  ["ttlMs", /^(ttl|ex$|px$|expir)/],
  ["timeoutMs", /timeout|deadline/],
  ["signal", /^abort/],
  ["addresses", /^(host|port|url|node|seed|server)/],
  ["database", /^db$/],
  ["password", /^(auth|pwd)$/],
  ["tls", /^ssl$/],
  ["pageKeys", /^count$/],
  ["prefix", /^(match|pattern)$/],
  ["onlyIf", /^(nx|xx)$/],
  ["ageMsMax", /^max(age|stale)/],
  ["bytes", /buffer/],
]);

/** The names in one type of options. */
export class OptionNames<Options> {
  readonly #type: string;
  readonly #names: ReadonlySet<string>;

  /** The compiler rejects `names` if it lacks an option of the type, or has another one. */
  constructor(type: string, names: Record<keyof Options, true>) {
    this.#type = type;
    this.#names = new Set(Object.keys(names));
  }

  /** Throws a TypeError for an unknown option. The message shows no values, which may be passwords. */
  check(options: Options | undefined): void {
    if (options === undefined || options === null) return;
    if (typeof options !== "object") throw this.#error(`must be an object, but a ${typeof options} was given.`);
    for (const name in options) {
      if (this.#names.has(name)) continue;
      const meant = this.#meantBy(name);
      const hint = meant === undefined ? "" : ` Did you mean "${meant}"?`;
      throw this.#error(`has no option ${JSON.stringify(name)}.${hint}`);
    }
  }

  #meantBy(name: string): string | undefined {
    const given = name.toLowerCase().replace(/[_-]/g, "");
    const isSimilar = (known: string): boolean =>
      given.startsWith(known) || (given.length >= 3 && known.startsWith(given));
    const names = [...this.#names];
    return (
      names.find((known) => isSimilar(known.toLowerCase()) || OTHER_NAMES.get(known)?.test(given)) ??
      names.find((known) => isWithinEdits(given, known.toLowerCase(), Math.min(EDITS_MAX, known.length >> 1)))
    );
  }

  #error(problem: string): TypeError {
    const message = `${this.#type} ${problem} The options are ${[...this.#names].join(", ")}.`;
    return Object.assign(new TypeError(message), { code: UNKNOWN_OPTION });
  }
}

/** Whether the Levenshtein distance of the two names is at most `edits`. */
function isWithinEdits(one: string, other: string, edits: number): boolean {
  if (one === "" || other === "") return one.length + other.length <= edits;
  const [rest, otherRest] = [one.slice(1), other.slice(1)];
  if (one[0] === other[0]) return isWithinEdits(rest, otherRest, edits);
  return (
    edits > 0 &&
    (isWithinEdits(rest, otherRest, edits - 1) ||
      isWithinEdits(rest, other, edits - 1) ||
      isWithinEdits(one, otherRest, edits - 1))
  );
}
