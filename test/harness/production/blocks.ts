import { readFileSync } from "node:fs";

export interface Block {
  /** The path below `docs`. */
  readonly page: string;
  /** The nearest heading above the block. */
  readonly heading: string;
  readonly language: string;
  readonly text: string;
}

/** Returns the code blocks of a page of the manual, also those in lists. */
export function blocksOf(page: string): Block[] {
  const source = readFileSync(new URL(`../../../docs/${page}`, import.meta.url), "utf8");
  const blocks: Block[] = [];
  let heading = "";
  for (const [, title, indent, language = "", body = ""] of source.matchAll(
    /^#+ ([^\n]+)|^( *)```(\w*)\n(.*?)^\2```$/gms,
  )) {
    if (title !== undefined) heading = title;
    else blocks.push({ page, heading, language, text: body.replaceAll(new RegExp(`^${indent}`, "gm"), "") });
  }
  return blocks;
}
