import distance from "damerau-levenshtein";

/** Normalizes a name, so that `cache-mib`, `CACHE_MIB` and `cacheMib` are equal. */
const plain = (name: string): string => name.toLowerCase().replace(/[-_]/g, "");
/** Longer input is not a misspelled name, and would make the quadratic edit distance slow. */
const NAME_CHARACTERS_MAX = 64;

/** Returns the known name of which `name` is probably a misspelling, or undefined if none is close. */
export function nearest<Name extends string>(name: string, known: readonly Name[]): Name | undefined {
  if (name.length > NAME_CHARACTERS_MAX) return undefined;
  const [best] = known
    .map((candidate) => ({ candidate, apart: distance(plain(name), plain(candidate)).steps }))
    .filter(({ candidate, apart }) => apart <= Math.max(1, Math.floor(plain(candidate).length / 3)))
    .sort((left, right) => left.apart - right.apart);
  return best?.candidate;
}
