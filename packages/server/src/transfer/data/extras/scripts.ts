import { RespError } from "@sherd/client";
import { SherdError } from "../../../core/base/index.ts";
import { sentence } from "../../../remote/types.ts";
import { bulksOf } from "../store/replies.ts";
import { keyOfEachServer } from "../store/slot-keys.ts";
import type { Store } from "../store/store.ts";

export interface StoredScripts {
  readonly texts: readonly Uint8Array[];
  /** The server's reason if the user may not read or store scripts. */
  readonly refusal?: string;
}

/**
 * The scripts that were loaded with SCRIPT LOAD. Only sherd can list them. Scripts that only EVAL has sent are omitted,
 * because clients send them again.
 */
export async function readScripts(store: Store): Promise<StoredScripts> {
  const texts: Uint8Array[] = [];
  if (store.topology.kind !== "sherd") return { texts };
  let cursor: readonly Uint8Array[] = [];
  for (;;) {
    const reply = await store.call(Buffer.alloc(0), ["SHERD.SCRIPTS", ...cursor]);
    if (reply instanceof RespError) return refused(store, "reading", reply);
    const namesAndTexts = bulksOf(reply);
    if (namesAndTexts.length === 0) return { texts };
    texts.push(...namesAndTexts.filter((_, at) => at % 2 === 1));
    cursor = namesAndTexts.slice(-2, -1);
  }
}

/** Loads the scripts, in a Redis Cluster on every master. */
export async function storeScripts(store: Store, scripts: StoredScripts): Promise<StoredScripts> {
  const keys = store.topology.kind === "cluster" ? keyOfEachServer(store) : [Buffer.alloc(0)];
  for (const text of scripts.texts) {
    for (const key of keys) {
      const reply = await store.call(key, ["SCRIPT", "LOAD", text]);
      if (reply instanceof RespError) return refused(store, "storing", reply);
    }
  }
  return scripts;
}

/** A user who may not use scripts still transfers the keys. Any other error fails the transfer. */
function refused({ name }: Store, action: string, { kind, message }: RespError): StoredScripts {
  if (kind === "NOPERM") return { texts: [], refusal: sentence(message) };
  throw new SherdError("SHERD_OPERATION_FAILED", `${action} scripts at ${name}: ${sentence(message)}`);
}
