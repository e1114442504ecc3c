/** Reports the options that a call does not know. JavaScript would silently ignore them, as in `{ ttl: 60 }`. */

const UNKNOWN_OPTION = "SHERD_CLIENT_UNKNOWN_OPTION";
/** Each type of options warns about at most this many names, because a program may pass data in place of options. */
const WARNINGS_MAX = 32;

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
  readonly #warned = new Set<string>();

  /** The compiler rejects `names` if it lacks an option of the type, or has another one. */
  constructor(type: string, names: Record<keyof Options, true>) {
    this.#type = type;
    this.#names = new Set(Object.keys(names));
  }

  /**
   * Warns once per process about each unknown option. With `strict`, throws a TypeError instead. The messages show no
   * values, which may be passwords.
   */
  check(options: Options | undefined, strict: boolean): void {
    if (options === undefined || options === null) return;
    if (typeof options !== "object")
      return this.#report(`${this.#type} must be an object, but a ${typeof options} was given.`, strict);
    for (const name in options) {
      if (this.#names.has(name)) continue;
      const meant = this.#meantBy(name);
      const hint = meant === undefined ? "" : ` Did you mean "${meant}"?`;
      this.#report(`${this.#type} has no option ${JSON.stringify(name)}.${hint}`, strict);
    }
  }

  #meantBy(name: string): string | undefined {
    const given = name.toLowerCase().replace(/[_-]/g, "");
    const isSimilar = (known: string): boolean =>
      given.startsWith(known) || (given.length >= 3 && known.startsWith(given));
    return [...this.#names].find((known) => isSimilar(known.toLowerCase()) || OTHER_NAMES.get(known)?.test(given));
  }

  #report(problem: string, strict: boolean): void {
    if (!strict && (this.#warned.has(problem) || this.#warned.size >= WARNINGS_MAX)) return;
    const message = `${problem} The options are ${[...this.#names].join(", ")}.`;
    if (strict) throw Object.assign(new TypeError(message), { code: UNKNOWN_OPTION });
    this.#warned.add(problem);
    process.emitWarning(message, {
      code: UNKNOWN_OPTION,
      detail: "The sherd client ignores it. To get an error instead, pass `strict: true` to connect.",
    });
  }
}
