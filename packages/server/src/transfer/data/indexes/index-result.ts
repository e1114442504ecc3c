import type { RespError } from "@sherd/client";

/** The server has refused a command, or has given a reply of an unknown form. */
export interface Refused {
  readonly kind: "refused";
  readonly error: RespError;
}

/** What a server has under the name of an index or an alias. */
export type Lookup<Value> = { readonly kind: "found"; readonly value: Value } | { readonly kind: "missing" } | Refused;

/** Whether the target has an index or an alias as the source has it, after a write or in a comparison. */
export type IndexResult = { readonly kind: "same" } | { readonly kind: "differs" } | Refused;

export const refused = (error: RespError): Refused => ({ kind: "refused", error });
