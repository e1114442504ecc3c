/** The encodings and line endings with which editors, shells and operating systems save the same text. */

const utf16be = (text: string): Buffer => Buffer.from(text, "utf16le").swap16();

export const ENCODINGS: Readonly<Record<string, (text: string) => Buffer>> = {
  "UTF-8": (text) => Buffer.from(text),
  "UTF-8 with a mark": (text) => Buffer.from(`\ufeff${text}`),
  "UTF-16, little end first, with its mark": (text) => Buffer.from(`\ufeff${text}`, "utf16le"),
  "UTF-16, big end first, with its mark": (text) => utf16be(`\ufeff${text}`),
};

const LINES: Readonly<Record<string, (text: string) => string>> = {
  "lines of Unix": (text) => text,
  "lines of Windows": (text) => text.replaceAll("\n", "\r\n"),
  "lines of old Macs": (text) => text.replaceAll("\n", "\r"),
  "two kinds of lines": (text) => text.replace("\n", "\r\n"),
  "no end of the last line": (text) => text.trimEnd(),
  "blanks behind the lines": (text) => text.replaceAll("\n", " \t\n"),
  "empty lines around it": (text) => `\n${text}\n \n`,
};

/** Returns each variant with its name. All of them must decode to the same text. */
export function* savedWays(text: string): Generator<[way: string, bytes: Buffer]> {
  for (const [lines, change] of Object.entries(LINES)) {
    for (const [encoding, encode] of Object.entries(ENCODINGS)) yield [`${encoding}; ${lines}`, encode(change(text))];
  }
}
