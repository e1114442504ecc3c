/**
 * Detects characters that are invisible to users but significant to a program, as copying or autocorrection introduces
 * them. Free text such as a password is used unchanged, but the user gets a warning.
 */

/**
 * Whitespace other than the plain space, and control and format characters, except the joiners and tags used in scripts
 * and emoji.
 */
const UNSEEN = /(?![ \u{e0020}-\u{e007f}]|\u200c|\u200d)[\p{Z}\p{Cc}\p{Cf}]/u;
const QUOTED = /^(["'«»‘’‚“”„]).*["'«»‘’‚“”„]$/su;

/** Returns why the text may differ from how it looks, or undefined. The explanation never reveals the text. */
export function hiddenDifferenceOf(text: string): string | undefined {
  const at = text.search(UNSEEN);
  if (at >= 0) {
    const hex = (text.codePointAt(at) as number).toString(16).toUpperCase().padStart(4, "0");
    return `its character ${at + 1} is U+${hex}, which cannot be seen`;
  }
  // Node substitutes this character for invalid UTF-8 in environment variables and arguments.
  if (text.includes("\ufffd")) return "it was not given in UTF-8, so a part of it is lost";
  if (/^ | $/.test(text)) return "it begins or ends with a space";
  if (QUOTED.test(text)) return "the quotation marks around it are part of it";
  // Keyboards produce precomposed characters, so a decomposed password could not be typed.
  if (text.normalize("NFC").length < text.length) return "some of its accents are characters of their own";
  return undefined;
}
