/** How consumers derive a key from the id that they have popped, as `bull:mail:17` from `17`. */
export interface KeyPattern {
  /** The physical database of the key. */
  readonly database: number;
  readonly prefix: string;
  readonly suffix: string;
}

/** A queue has at most this many patterns. BullMQ uses seven keys for a job, most of which do not exist. */
const PATTERNS_MAX = 12;
/**
 * A pattern is dropped after this many rounds in a row in which none of its keys had to be read. Rounds cover the same
 * jobs again after a new pattern was found, or after scripts have restarted.
 */
const FRUITLESS_ROUNDS_MAX = 16;

const isDigit = (character: string | undefined): boolean =>
  character !== undefined && character >= "0" && character <= "9";

/** Returns the pattern if the id is a part of the key. The id `7` is no part of `job:17`. */
export function patternOf(database: number, key: string, id: string): KeyPattern | undefined {
  const at = key.lastIndexOf(id);
  const end = at + id.length;
  if (at < 0 || (isDigit(key[at - 1]) && isDigit(id[0])) || (isDigit(key[end]) && isDigit(id.at(-1)))) return undefined;
  return { database, prefix: key.slice(0, at), suffix: key.slice(end) };
}

interface Sighting extends KeyPattern {
  /** The id with which the pattern was first seen, until a second id has confirmed it. */
  onlyId: string | undefined;
  fruitlessRounds: number;
}

/** The patterns of one queue. A pattern counts once it was seen with two ids, because one match can be chance. */
export class KeyPatterns {
  #sightings: Sighting[] = [];

  get confirmed(): readonly KeyPattern[] {
    return this.#sightings.filter(({ onlyId }) => onlyId === undefined);
  }

  /** Returns true if this sighting confirms the pattern. */
  add(pattern: KeyPattern, id: string): boolean {
    const known = this.#sightings.find(
      ({ database, prefix, suffix }) =>
        database === pattern.database && prefix === pattern.prefix && suffix === pattern.suffix,
    );
    if (known === undefined) {
      // The oldest guess makes room. Half of the list stays open for guesses.
      const guess = this.#sightings.findIndex(({ onlyId }) => onlyId !== undefined);
      if (this.#sightings.length >= 2 * PATTERNS_MAX) this.#sightings.splice(guess, 1);
      this.#sightings.push({ ...pattern, onlyId: id, fruitlessRounds: 0 });
      return false;
    }
    if (known.onlyId === undefined || known.onlyId === id || this.confirmed.length >= PATTERNS_MAX) return false;
    known.onlyId = undefined;
    return true;
  }

  /** Call this after each round, with the patterns whose keys were not all in memory. */
  endRound(fruitful: ReadonlySet<KeyPattern>): void {
    for (const sighting of this.#sightings)
      if (sighting.onlyId === undefined)
        sighting.fruitlessRounds = fruitful.has(sighting) ? 0 : sighting.fruitlessRounds + 1;
    this.#sightings = this.#sightings.filter(({ fruitlessRounds }) => fruitlessRounds < FRUITLESS_ROUNDS_MAX);
  }
}
