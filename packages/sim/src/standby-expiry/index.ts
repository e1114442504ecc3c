/** The profile `standby-expiry`. A standby must hide expired keys from reads, and keep them for its follower's writes. */

export { playStandbyExpiry, STANDBY_EXPIRY } from "./run.ts";
