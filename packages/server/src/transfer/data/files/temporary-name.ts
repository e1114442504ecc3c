import { randomBytes } from "node:crypto";
import { TEMP_SUFFIX } from "../../../daemon/durable-file.ts";

/** A process id would not make the name unique, because containers that share a volume have the same ids. */
export const temporaryNameOf = (path: string): string => `${path}.${randomBytes(4).readUInt32LE()}${TEMP_SUFFIX}`;
