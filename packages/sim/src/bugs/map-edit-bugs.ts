import type { Reply } from "sherd/core/execution/commands";
import { MAP_EDITS } from "../map-edits.ts";
import { replaceMethods } from "../node/index.ts";
import { type Bug, withProfile } from "./bug.ts";

type Complete = (reply: Reply) => void;

const repeatIfInDoubt = (attempt: (complete: Complete) => void, complete: Complete): void =>
  attempt((reply) => (reply.type === "error" && reply.kind === "INDETERMINATE" ? attempt(complete) : complete(reply)));

export const mapEditBugs: readonly Bug[] = withProfile(MAP_EDITS, [
  {
    name: "acl-change-repeated",
    what: "a change of users whose reply was lost is computed again from the newer users",
    make: () => ({
      node: (node) =>
        replaceMethods(node, {
          changeUsers: (change, complete) => repeatIfInDoubt((done) => node.changeUsers(change, done), complete),
        }),
    }),
    situation: "new-user",
    breaks: "an edit of the cluster map takes effect at most once",
  },
  {
    name: "config-set-repeated",
    what: "a CONFIG SET whose reply was lost is proposed again on the newer map",
    make: () => ({
      node: (node) =>
        replaceMethods(node, {
          changeSettings: (settings, complete, ...rest) =>
            repeatIfInDoubt((done) => node.changeSettings(settings, done, ...rest), complete),
        }),
    }),
    situation: "parameter",
    breaks: "an edit of the cluster map takes effect at most once",
  },
]);
