import { randomUUID } from "node:crypto";

/** Replaces the literal of each key that has an escape. `text` must be valid JSON. */
function replaceEscapedKeys(text: string, replace: (literal: string) => string): string {
  const colon = /\s*:/y;
  let result = "";
  let copied = 0;
  for (let at = text.indexOf("\\"); at >= 0; at = text.indexOf("\\", at)) {
    // This is the first escape of a string, so the quote before it opens that string.
    const start = text.lastIndexOf('"', at);
    while (text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
    colon.lastIndex = at + 1;
    if (!colon.test(text)) continue;
    result += text.slice(copied, start) + replace(text.slice(start, at + 1));
    copied = at + 1;
  }
  return result + text.slice(copied);
}

/**
 * Parses JSON whose keys a user has chosen. The `JSON.parse` of Node 26.10 can mistake an escaped key for a key with a
 * backslash that it has seen before. Such keys are therefore decoded as strings, and the parser gets placeholders.
 */
export function parseJson(text: string, revive?: (value: unknown) => unknown): unknown {
  const parsed: unknown = JSON.parse(text, revive && ((_, value: unknown) => revive(value)));
  if (!text.includes("\\")) return parsed;
  const marker = randomUUID();
  const plain = replaceEscapedKeys(text, (literal) => {
    const shortest = JSON.stringify(JSON.parse(literal));
    return shortest.includes("\\") ? `"${marker}${encodeURIComponent(shortest)}"` : shortest;
  });
  if (plain === text) return parsed;
  const keyOf = (key: string): string =>
    key.startsWith(marker) ? (JSON.parse(decodeURIComponent(key.slice(marker.length))) as string) : key;
  return JSON.parse(plain, (_, value: unknown) => {
    const isObject = typeof value === "object" && value !== null && !Array.isArray(value);
    const restored = isObject
      ? Object.fromEntries(Object.entries(value).map(([key, one]) => [keyOf(key), one]))
      : value;
    return revive === undefined ? restored : revive(restored);
  });
}
