/* Makes a read-only cluster close its clients' connections, and present itself as a replica. */
import { RespError } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import { sentence } from "../../remote/types.ts";
import type { Store } from "../data/index.ts";
import { askTarget, currentMapOf } from "./target-checks.ts";

const DEMOTE = ["SHERD.STANDBY", "DEMOTE"] as const;

/** Throws if the store cannot be demoted once it is read-only. It changes nothing. */
export async function mustAllowDemotion(store: Store): Promise<void> {
  const reply = await store.call(Buffer.alloc(0), [...DEMOTE, "DRYRUN"]);
  if (!(reply instanceof RespError)) return;
  throw new SherdError("SHERD_CONFIG_INVALID", `${store.name} cannot be demoted: ${sentence(reply.message)}`, {
    advice: "That needs a sherd cluster with format level 7, and the permission +sherd.standby. Leave out --demote.",
  });
}

export async function demote(store: Store): Promise<void> {
  await askTarget(store, ...DEMOTE);
}

/** Demotes a standby. One that is demoted already keeps its connections. */
export async function demoteOnce(standby: Store): Promise<void> {
  if (standby.topology.kind === "sherd" && (await currentMapOf(standby)).demotedAt !== undefined) return;
  await mustAllowDemotion(standby);
  await demote(standby);
}
