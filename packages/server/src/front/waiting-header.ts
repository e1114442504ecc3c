/** Marks the HTTP replies of a node that has no data, finds no member of its cluster, and may not form a new one. */
export const WAITS_FOR_PERMIT_HEADER = "sherd-waits-for-permit";
