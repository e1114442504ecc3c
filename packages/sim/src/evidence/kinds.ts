/**
 * What can be wrong, and whether its place then counts as failed. A quorum needs no failed place. The other kinds can
 * explain the error of a single request, but no outage.
 */
const FAILS_ITS_PLACE = {
  // A host
  down: true,
  starting: true,
  paused: true,
  "disk slow": true,
  "disk hung": true,
  "disk full": true,
  /** The disk may have lost acknowledged data. This lasts, although the node may go on serving. */
  "disk damaged": false,
  "clock wrong": false,
  "clock drifting": false,
  // A link, in one direction
  "link cut": true,
  "link slow": true,
  "link lossy": true,
  "connection broken": true,
  "message lost": false,
  // A replica
  "replica stopped": true,
  "replica vote-only": true,
  "receiving a snapshot": true,
  // A group
  "group's messages lost": true,
} as const;

export type CauseKind = keyof typeof FAILS_ITS_PLACE;

export const failsItsPlace = (kind: CauseKind): boolean => FAILS_ITS_PLACE[kind];
