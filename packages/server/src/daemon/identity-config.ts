import type { DataDirectory } from "./data-directory.ts";
import type { Identity } from "./identity.ts";
import type { NodeConfig } from "./node-config.ts";

type Field = "nodeId" | "clusterId" | "directoryId" | "bootCounter" | "starts" | "forgetStarts" | "plan";

/** The part of a node's configuration that comes from its directory's identity at this start. */
export const identityConfigOf = (directory: DataDirectory, identity: Identity): Pick<NodeConfig, Field> => ({
  nodeId: identity.node,
  clusterId: identity.plan.clusterId,
  directoryId: identity.directory,
  bootCounter: identity.bootCounter,
  starts: identity.starts,
  forgetStarts: () => directory.forgetStarts(),
  plan: identity.plan,
});
