import { RespError } from "@sherd/client";
import { SherdError } from "../../../core/base/index.ts";
import { encodeFunctions } from "../../../core/rdb/index.ts";
import { sentence } from "../../../remote/types.ts";
import {
  bufferOf,
  confirmingRefusal,
  fieldsOf,
  isUnknownCommand,
  requireList,
  textOf,
  unexpectedReply,
} from "../store/replies.ts";
import { keyOfEachServer } from "../store/slot-keys.ts";
import type { Store } from "../store/store.ts";

export interface StoredFunctions {
  /** The source of each library. */
  readonly texts: readonly Uint8Array[];
  /** The server's reason if the user may not read or store libraries, or if the target has no functions. */
  readonly refusal?: string;
  /** The names of the libraries that the target has with another source, and has kept. */
  readonly differing?: readonly string[];
}

const ANY_KEY = Buffer.alloc(0);
/** The first line of a library is at most this long in sherd. */
const HEADER_BYTES_MAX = 1_024;

/** Reads the function libraries. A server from before Redis 7 has none, but a later one may hide the command. */
export async function readFunctions(store: Store): Promise<StoredFunctions> {
  const reply = await confirmingRefusal(() => store.call(ANY_KEY, ["FUNCTION", "LIST", "WITHCODE"]));
  const { kind, version = "0" } = store.topology;
  if (isUnknownCommand(reply) && Number.parseInt(version, 10) < 7) return { texts: [] };
  // Proxies and hosted servers reject the command in their own words.
  if (reply instanceof RespError && reply.kind === "ERR" && kind !== "sherd")
    return { texts: [], refusal: sentence(reply.message) };
  if (reply instanceof RespError) return refused(store, "reading", reply);
  const texts = requireList(reply).map((library) => fieldsOf(library).get("library_code"));
  if (texts.every((text) => text instanceof Uint8Array)) return { texts };
  throw unexpectedReply("the source of a function library");
}

const nameOf = (text: Uint8Array): string =>
  /\sname=["']?(\w+)/i.exec(bufferOf(text).toString("latin1", 0, HEADER_BYTES_MAX))?.[1] ?? "";

/**
 * Loads the libraries in one atomic command, in a Redis Cluster on every master. Without `replaces`, the target keeps
 * the libraries that it already has. Returns those that the target now has as given.
 */
export async function storeFunctions(
  store: Store,
  given: StoredFunctions,
  replaces: boolean,
): Promise<StoredFunctions> {
  if (given.texts.length === 0) return given;
  const existing = replaces ? { texts: [] } : await readFunctions(store);
  if (existing.refusal !== undefined) return existing;
  const textByName = new Map(existing.texts.map((text) => [nameOf(text), bufferOf(text)]));
  const differs = (text: Uint8Array): boolean => textByName.get(nameOf(text))?.equals(text) === false;
  // Concatenated exports may repeat a library, which one command must not.
  const distinct = [...new Map(given.texts.map((text) => [textOf(text), text])).values()];
  const texts = distinct.filter((text) => !differs(text));
  // With REPLACE, a retry after a lost reply succeeds too.
  const command = ["FUNCTION", "RESTORE", encodeFunctions(texts), "REPLACE"];
  for (const key of store.topology.kind === "cluster" ? keyOfEachServer(store) : [ANY_KEY]) {
    const reply = await store.call(key, command);
    if (reply instanceof RespError) return refused(store, "storing", reply);
  }
  return { texts, differing: distinct.filter(differs).map(nameOf) };
}

/**
 * The keys are still transferred if the user or the server cannot use functions. Any other error fails the transfer.
 */
function refused({ name }: Store, action: string, { kind, message }: RespError): StoredFunctions {
  const isUnavailable = kind === "NOPERM" || /unknown (sub)?command/i.test(message);
  if (isUnavailable) return { texts: [], refusal: sentence(message) };
  throw new SherdError("SHERD_OPERATION_FAILED", `${action} function libraries at ${name}: ${sentence(message)}`);
}

/** One line for each outcome. */
export function describeFunctions({ texts, refusal, differing = [] }: StoredFunctions): string {
  if (refusal !== undefined) return `left out: the function libraries: ${refusal}\n`;
  const stored =
    texts.length === 0 ? "" : `with ${texts.length} function ${texts.length === 1 ? "library" : "libraries"}\n`;
  if (differing.length === 0) return stored;
  return `${stored}not replaced: the function libraries ${differing.join(", ")}, which have another source in the target\n`;
}
