import { status } from "@grpc/grpc-js";

/** Returns the status for a call that could not be authenticated. */
export function strangerStatus(
  refusal: "unauthenticated" | "loading",
  authorization: string | undefined,
): { readonly code: status.UNAUTHENTICATED | status.UNAVAILABLE; readonly details: string } {
  if (refusal === "loading") return { code: status.UNAVAILABLE, details: LOADING };
  const details = authorization === undefined ? PASSWORD_WANTED : "invalid username-password pair or user is disabled";
  return { code: status.UNAUTHENTICATED, details };
}

const LOADING =
  "the node has not heard from the cluster's map since it started, and cannot know who may come in by now; try again, or at another node";
const PASSWORD_WANTED = "a user and a password are wanted: metadata `authorization: Basic <base64 of user:password>`";
