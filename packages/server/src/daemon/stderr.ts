/** Log lines on the standard error. */
import { writeSync } from "node:fs";

/**
 * Writes a line to stderr synchronously. `process.stderr` can be asynchronous, and the process may be about to exit.
 */
export function printError(line: string): void {
  try {
    writeSync(2, `${line}\n`);
  } catch {
    // stderr is closed (the launcher was killed or the terminal is gone) or its pipe is full. The line is in the log
    // file, and there is no other place to report this.
  }
}

/** Turns a JSON line of the log into text such as `a: WARN message {"field":1}`. `name` replaces the node's. */
export function textOf(line: string, name?: string): string {
  const { level, time: _, node, id: _id, component: _component, msg, ...fields } = JSON.parse(line) as Fields;
  const rest = Object.keys(fields).length === 0 ? "" : ` ${JSON.stringify(fields)}`;
  return `${name ?? String(node)}: ${String(level).toUpperCase()} ${String(msg)}${rest}`;
}

type Fields = Readonly<Record<string, unknown>>;
