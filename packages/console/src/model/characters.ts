/** Decides which characters are shown as text. An invisible character is text only where writing needs it. */

const anyOf = (patterns: readonly RegExp[]): string => patterns.map(({ source }) => source).join("|");
/** Matches a letter or mark of one of these scripts. */
const letterOf = (scripts: string): string =>
  `(?:(?=[\\p{L}\\p{M}])(?![\\p{DI}\\p{scx=Latn}])[${scripts.replace(/(\w+) ?/g, "\\p{scx=$1}")}])`;

const JOINING = letterOf("Arab Syrc Nkoo Mong Deva Beng Guru Gujr Orya Taml Telu Knda Mlym Sinh Mymr Khmr Tibt");
const WITHOUT_SPACES = letterOf("Thai Laoo Khmr Mymr Tibt");
const RIGHT_TO_LEFT = letterOf("Arab Hebr Syrc Thaa Nkoo");

const EMOJI_PARTS = anyOf([
  /(?<=\p{Extended_Pictographic}(?:\ufe0f|\p{Emoji_Modifier})?)\u200d(?=\p{Extended_Pictographic})/u,
  /(?<=\p{Extended_Pictographic})(?:\ufe0e|\ufe0f)/u,
  /(?<=[#*\d])\ufe0f(?=\u20e3)/u,
  // Tags spell the region of a flag, such as Scotland's.
  /(?<=\u{1f3f4})[\u{e0061}-\u{e007a}]{2}[\u{e0030}-\u{e0039}\u{e0061}-\u{e007a}]{1,4}\u{e007f}/u,
]);

const ORDINARY = [
  "\\p{Zs}",
  EMOJI_PARTS,
  `(?<=${JOINING})[\\u200c\\u200d]`,
  `(?<=[\\p{L}\\p{N}])\\u200c(?=${JOINING})`,
  `(?<=${WITHOUT_SPACES})\\u200b`,
  "(?<=[\\p{Ideographic}\\p{sc=Mong}])(?<!\\p{DI})[\\p{Variation_Selector}\\u180e]",
  // Unlike an override, a directional mark cannot reverse letters.
  `(?<=${RIGHT_TO_LEFT}\\p{P}?)[\\u200e\\u200f\\u061c]|[\\u200e\\u200f\\u061c](?=${RIGHT_TO_LEFT})`,
  // These Arabic and Syriac signs are visible, although they are format characters.
  "[\\u0600-\\u0605\\u06dd\\u070f\\u08e2]",
].join("|");

/** Beyond ASCII's control codes: a character that is invisible, looks like a space, or reorders the text around it. */
const UNSEEN = /(?=[^\0-~])[\p{C}\p{Z}\p{DI}]/u;
const EACH_UNSEEN = new RegExp(UNSEEN, "gu");
const ORDINARY_OR_HIDDEN = new RegExp(`(?=${UNSEEN.source})(?:(${ORDINARY})|.)`, "gsu");

type Escape = (character: string) => string;

/** Escapes the unseen characters that are not a part of ordinary text. */
export const escapeHidden = (text: string, escapeOne: Escape): string =>
  text.replace(ORDINARY_OR_HIDDEN, (found, ordinary: string | undefined) => ordinary ?? escapeOne(found));

/** Escapes all unseen characters, so that texts that differ only in them look different. */
export const escapeUnseen = (text: string, escapeOne: Escape): string => text.replace(EACH_UNSEEN, escapeOne);
