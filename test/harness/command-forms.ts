/** A command with more forms gets a selection that has each of its options. */
const FORMS_MAX = 16;

/** Consumes the tokens up to a closing bracket. */
function parse(tokens: string[]): string[][] {
  const alternatives: string[][] = [];
  let forms: string[][] = [[]];
  for (let token = tokens.shift(); token !== undefined && !"]>".includes(token); token = tokens.shift()) {
    if (token === "|") alternatives.push(...forms.splice(0, forms.length, []));
    else if (token !== "...") {
      const parts = token === "[" ? [[], ...parse(tokens)] : token === "<" ? parse(tokens) : [[token]];
      const isSmall = forms.length * parts.length <= FORMS_MAX;
      const before = forms;
      forms = isSmall
        ? before.flatMap((form) => parts.map((part) => [...form, ...part]))
        : [
            ...before.map((form) => [...form, ...(parts[0] as string[])]),
            ...parts
              .slice(1)
              .flatMap((part) => [before[0], before.at(-1)].map((form) => [...(form as string[]), ...part])),
          ];
    }
  }
  return [...alternatives, ...forms];
}

/** Returns the forms of a syntax such as `SET key [NX | XX]`. The first has no optional part. */
export function formsOf(syntax: string): string[][] {
  // With a repetition such as `[key ...]`, a count such as `numkeys` would be wrong.
  const plain = syntax.includes(" num") ? syntax.replaceAll(/ \[[a-z ]+\.\.\.\]/g, "") : syntax;
  return parse(plain.match(/[[\]<>|]|[^\s[\]<>|]+/g) ?? []);
}
