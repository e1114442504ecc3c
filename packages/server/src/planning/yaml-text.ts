import { type Document, isNode, LineCounter, type ParsedNode, parseDocument, visit } from "yaml";

const ADVICE = {
  YAML: "close all quotes and brackets, use ordinary spaces, and put a string with special YAML characters in single quotes",
  JSON: "check its commas, brackets and double quotes, and remove any comments",
} as const;

/** A parsed YAML or JSON file, with the source position of every value. */
export class YamlText {
  readonly document: Document.Parsed<ParsedNode>;
  /** Syntax errors with their positions. They never quote the text, which may contain a password. */
  readonly problems: readonly string[];
  readonly #path: string;
  readonly #lines = new LineCounter();

  constructor(text: string, path: string, language: "YAML" | "JSON") {
    this.#path = path;
    // JSON allows duplicate keys, and the last one wins. Its schema refuses unquoted text, such as a comment.
    const options = language === "JSON" ? { schema: "json", uniqueKeys: false } : {};
    this.document = parseDocument(text, { ...options, lineCounter: this.#lines, prettyErrors: false });
    if (language === "JSON" && text.trim() === "") {
      this.problems = [`${this.place(0)}: invalid JSON: the file is empty`];
      return;
    }
    // Only the first error is reported, because later ones usually follow from it.
    this.problems = faultsOf(this.document)
      .slice(0, 1)
      .map(({ code, offset }) => {
        const advice = code === "DUPLICATE_KEY" ? "keep one of them" : ADVICE[language];
        return `${this.place(offset)}: invalid ${language} (${code.toLowerCase().replaceAll("_", " ")}): ${advice}`;
      });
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
}

/** Returns the parser's codes in the order of the text. Its messages are not used, because they quote the text. */
function faultsOf(document: Document.Parsed): { readonly code: string; readonly offset: number }[] {
  // An unknown tag is only a warning, but a string that starts with `!` would silently lose its first part.
  const tags = document.warnings.filter(({ code }) => code === "TAG_RESOLVE_FAILED");
  const faults = [...document.errors, ...tags].map(({ code, pos }) => ({ code, offset: pos[0] }));
  // An unknown alias would fail only in `toJS`, with its name in the message.
  visit(document, {
    Alias: (_, alias) => {
      if (alias.resolve(document) === undefined) faults.push({ code: "BAD_ALIAS", offset: alias.range?.[0] ?? 0 });
    },
  });
  return faults.sort((left, right) => left.offset - right.offset);
}
