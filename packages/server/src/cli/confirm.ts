import { createInterface } from "node:readline/promises";
import { writeText } from "../terminal/output.ts";

/** Asks the operator to type a word. The end of the input counts as a no, and so does `signal`. */
export async function confirm(word: string, signal?: AbortSignal): Promise<boolean> {
  writeText(`Type "${word}" to carry out this plan, or pass --yes: `);
  const lines = createInterface({ input: process.stdin, terminal: false, ...(signal && { signal }) });
  try {
    for await (const line of lines) return line.trim() === word;
    return false;
  } finally {
    // Only a terminal echoes the end of the line.
    if (!process.stdin.isTTY) writeText("\n");
    lines.close();
  }
}
