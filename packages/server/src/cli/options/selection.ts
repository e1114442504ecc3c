import type { Command } from "commander";
import { DATABASES } from "../../core/base/index.ts";
import type { Selection } from "../../transfer/driver/index.ts";
import { integerIn } from "./options.ts";

/** The options that choose keys. A key must pass all that are given. */
export interface SelectionOptions {
  readonly match?: readonly string[];
  readonly keysFrom?: string;
  readonly database?: number;
}

export const addSelectionOptions = (command: Command): Command =>
  command
    .option(
      "--match <pattern>",
      "only the keys that match this glob pattern (repeatable)",
      (pattern: string, others: readonly string[] | undefined) => [...(others ?? []), pattern],
    )
    .option("--keys-from <file>", "only the keys that this file lists, one on each line; - is standard input")
    .option("--database <number>", "only the keys of this database", integerIn(0, DATABASES - 1));

/** Reads the file of `--keys-from`, so call it only once. */
export async function selectionOf({ match, keysFrom, database }: SelectionOptions): Promise<Selection> {
  if (keysFrom === undefined) return { match, database };
  const { readKeySet } = await import("../../transfer/driver/index.ts");
  return { match, database, keys: await readKeySet(keysFrom) };
}
