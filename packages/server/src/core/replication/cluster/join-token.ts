/** A join token of format level 10 has 64 hex digits, and begins with its expiry time. Earlier ones have 40. */

const TIME_DIGITS = 12;
const TOKEN_DIGITS = 64;

/** Appends random digits to the time. `random` must have at least 52. */
export const formatJoinToken = (untilMs: number, random: string): string =>
  (Math.floor(untilMs).toString(16).padStart(TIME_DIGITS, "0") + random).slice(0, TOKEN_DIGITS);

/** Returns the expiry time, or undefined for an earlier token. The cluster of such a token may not understand a proof. */
export const expiryOfJoinToken = (token: string): number | undefined =>
  token.length === TOKEN_DIGITS ? Number.parseInt(token.slice(0, TIME_DIGITS), 16) : undefined;
