import { type Document, isNode, LineCounter, type ParsedNode, parseDocument, visit } from "yaml";
import { firstInvisible } from "../platform/invisible-characters.ts";

interface Fault {
  readonly offset: number;
  readonly why: string;
}

/** A parsed YAML or JSON file, with the source position of every value. */
export class YamlText {
  readonly document: Document.Parsed<ParsedNode>;
  /** Syntax errors with their positions. They never quote the text, which may contain a password. */
  readonly problems: readonly string[];
  readonly #text: string;
  readonly #path: string;
  readonly #lines = new LineCounter();

  constructor(text: string, path: string, language: "YAML" | "JSON") {
    this.#text = text;
    this.#path = path;
    // JSON allows duplicate keys, and the last one wins.
    const options = { lineCounter: this.#lines, prettyErrors: false, uniqueKeys: language === "YAML" };
    this.document = parseDocument(text, options);
    const [first] = syntaxFaults(this.document, text, language).sort((left, right) => left.offset - right.offset);
    // Only the first error is reported, because later ones usually follow from it.
    this.problems =
      first === undefined
        ? this.#duplicateKeys()
        : [
            `${this.place(first.offset)}: invalid ${language}: ${first.why}${this.invisibleCharacterHint(first.offset)}`,
          ];
  }

  /** Formats an offset as file, line and column, such as `sherd.yaml:3:11`. */
  place(offset: number): string {
    const { line, col } = this.#lines.linePos(offset);
    return `${this.#path}:${line}:${col}`;
  }

  /** Returns the position of the value at `keys` or, if it is missing, of its closest existing parent. */
  placeOf(keys: readonly PropertyKey[]): string {
    for (let count = keys.length; count > 0; count -= 1) {
      const found = this.document.getIn(keys.slice(0, count), true);
      if (isNode(found)) return this.place(found.range?.[0] ?? 0);
    }
    return this.place(this.document.contents?.range?.[0] ?? 0);
  }

  /**
   * Looks for an invisible character, such as a no-break space, in the line of `offset` and the line before it. Such a
   * character often explains a syntax error. Returns a suffix for the message, which is empty if there is none.
   */
  invisibleCharacterHint(offset: number): string {
    const from = this.#text.lastIndexOf("\n", this.#text.lastIndexOf("\n", offset - 1) - 1) + 1;
    const end = this.#text.indexOf("\n", offset);
    const near = this.#text.slice(from, end < 0 ? undefined : end).replace(/[\n\t]/g, " ");
    const unseen = firstInvisible(near);
    return unseen === undefined ? "" : `; ${unseen.name} at ${this.place(from + unseen.at)} is not an ordinary space`;
  }

  #duplicateKeys(): string[] {
    const twice = this.document.errors.filter(({ code }) => code === "DUPLICATE_KEY");
    return twice.map(({ pos: [offset] }) => `${this.place(offset)}: this setting is defined twice`);
  }
}

/** The parser's errors for unquoted strings with special YAML characters, which passwords often contain. */
const NEEDS_QUOTES: ReadonlySet<string> = new Set([
  "BAD_DQ_ESCAPE",
  "BAD_SCALAR_START",
  "BLOCK_AS_IMPLICIT_KEY",
  "TAG_RESOLVE_FAILED",
  "UNEXPECTED_TOKEN",
]);
const QUOTES = "put a string with special YAML characters in single quotes";

function syntaxFaults(document: Document.Parsed, text: string, language: "YAML" | "JSON"): Fault[] {
  const start = Math.max(text.search(/\S/), 0);
  if (language === "JSON" && text[start] !== "{") return [{ offset: start, why: describeWrongStart(text.trim()) }];
  const faults: Fault[] = [];
  visit(document, {
    Alias: (_, alias) => {
      if (alias.resolve(document) === undefined) faults.push({ offset: alias.range?.[0] ?? 0, why: QUOTES });
    },
    Scalar: (_, { range }) => {
      if (range == null) return;
      const written = text.slice(range[0], range[1]);
      // The parser reports an unclosed quote at the end of the file, far from the cause.
      if (/^(["'])(?!.*\1$)/s.test(written)) {
        faults.push({ offset: range[0], why: "the closing quotation mark is missing" });
      } else if (language === "JSON" && written.includes("\n")) {
        faults.push({
          offset: range[0],
          why: "this value continues past the end of its line; note that JSON has no comments",
        });
      }
    },
  });
  // An unknown tag is only a warning, but a string that starts with `!` would silently lose its first part.
  const tags = document.warnings.filter(({ code }) => code === "TAG_RESOLVE_FAILED");
  for (const { code, message, pos } of [...document.errors, ...tags]) {
    if (code === "DUPLICATE_KEY") continue;
    const advice = language === "YAML" && NEEDS_QUOTES.has(code) ? `; ${QUOTES}` : "";
    faults.push({ offset: pos[0], why: withoutText(message) + advice });
  }
  return faults;
}

function describeWrongStart(text: string): string {
  if (text === "") return "the file is empty";
  return `it does not begin with {${/^(#|\/[/*])/.test(text) ? "; note that JSON has no comments" : ""}`;
}

/** Removes the source text that the parser quotes in its messages. */
const withoutText = (message: string): string => message.replace(/(?<=\w): .*|(?<=escape sequence) .*/s, "");
