import { word } from "../../../execution/commands/index.ts";

/** Redis commands that sherd does not implement, each group with the explanation that clients receive. */
const UNSUPPORTED: readonly (readonly [names: string, explanation: string])[] = [
  [
    "dump restore migrate",
    "Redis' serialization format is not supported. Use `sherd copy` to copy keys to another server.",
  ],
];

const byName: ReadonlyMap<string, string> = new Map(
  UNSUPPORTED.flatMap(([names, explanation]) => names.split(/\s+/).map((name) => [name, explanation] as const)),
);

/** Explains why a Redis command is not available. Returns undefined for any other name. */
export const missingFor = (name: Uint8Array): string | undefined => byName.get(word(name));
