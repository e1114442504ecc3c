import { CopyGuard, KnownStarts } from "sherd/core/transport";
import { COPIES } from "../copies.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

/** Bugs in the handling of a copy that starts beside its original. */
export const copyBugs: readonly Bug[] = withProfile(COPIES, [
  {
    name: "copy-replaces-original",
    what: "a later start replaces a member that is still running",
    make: () => patched(CopyGuard, () => ({ rivalOf: () => undefined })),
    situation: "one running node is copied",
    breaks: [{ error: "SHERD_DATA_OLDER_COPY" }, "a copy beside its original is refused"],
  },
  {
    name: "copy-starts-ignored",
    what: "the ids of a node's starts are not compared",
    make: () => patched(KnownStarts, () => ({ isCopy: () => false })),
    situation: "the original is down when its copy starts",
    breaks: "a copy beside its original is refused",
  },
]);
