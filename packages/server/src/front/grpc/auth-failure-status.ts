import { status } from "@grpc/grpc-js";

/** Returns the status for a call that could not be authenticated. */
export function authFailureStatus(
  refusal: "unauthenticated" | "loading",
  authorization: string | undefined,
): { readonly code: status.UNAUTHENTICATED | status.UNAVAILABLE; readonly details: string } {
  if (refusal === "loading") return { code: status.UNAVAILABLE, details: LOADING };
  const details =
    authorization === undefined ? PASSWORD_REQUIRED : "invalid username-password pair or user is disabled";
  return { code: status.UNAUTHENTICATED, details };
}

const LOADING =
  "the node has not loaded the ACL users since it started, so it cannot check this call; try again, or use another node";
const PASSWORD_REQUIRED =
  "a user and a password are required: send the metadata `authorization: Basic <base64 of user:password>`";
