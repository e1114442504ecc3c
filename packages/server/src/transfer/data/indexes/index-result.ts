import type { RespError } from "@sherd/client";

/** The server has refused a command, or has given a reply of an unknown form. */
export interface Refused {
  readonly kind: "refused";
  readonly error: RespError;
}

export interface Found<Value> {
  readonly kind: "found";
  readonly value: Value;
}

/** What a server has under the name of an index or an alias. */
export type Lookup<Value> = Found<Value> | { readonly kind: "missing" } | Refused;

/** Whether the target has an index or an alias as the source has it, after a write or in a comparison. */
export type IndexResult = { readonly kind: "same" } | { readonly kind: "differs" } | Refused;

/** The index exists, but sherd could not create it. */
export interface Unsupported {
  readonly kind: "unsupported";
  readonly reason: string;
}

export const unsupported = (reason: string): Unsupported => ({ kind: "unsupported", reason });
export const refused = (error: RespError): Refused => ({ kind: "refused", error });
