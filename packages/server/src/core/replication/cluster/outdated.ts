/** This file marks that the directory is an outdated copy. The node must not be opened while it exists. */
export const OUTDATED = "outdated";
