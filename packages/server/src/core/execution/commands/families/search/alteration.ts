/** The new definition after FT.ALTER. */

import { latin1Bytes } from "../../../../base/index.ts";
import { type IndexDefinition, parseDefinition, SearchError } from "../../../../search/index.ts";

const AMBIGUOUS =
  "ERR the first new field has the name of an option of the index's last field; add another field before it";

function isDefinition(args: readonly Uint8Array[]): boolean {
  try {
    parseDefinition(args);
    return true;
  } catch (error) {
    if (error instanceof SearchError) return false;
    throw error;
  }
}

/** `fields` are the arguments after SCHEMA ADD. It throws a `SearchError`. */
export function withFields({ args, schema }: IndexDefinition, fields: readonly Uint8Array[]): IndexDefinition {
  // The fields must be valid by themselves, so that no argument changes the field before them.
  parseDefinition([...["", "ON", schema.keyType, "SCHEMA"].map((word) => latin1Bytes(word)), ...fields]);
  if (isDefinition([...args, ...fields.slice(0, 1)])) throw new SearchError(AMBIGUOUS);
  return parseDefinition([...args, ...fields]);
}
