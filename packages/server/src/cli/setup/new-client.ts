/** The part of `sherd acl load` that completes `sherd init --add-client`. */

import { basename, dirname, resolve } from "node:path";
import { SherdError } from "../../core/base/index.ts";
import { userPath } from "../../platform/user-path.ts";
import type { RespAddress } from "../../remote/address.ts";
import * as folders from "../../setup/index.ts";
import type { Cluster } from "../admin/address.ts";
import { AdminClient } from "../admin/client.ts";
import { Refusal } from "../admin/outcome.ts";
import { Seed } from "../admin/seed.ts";
import { clusterFacts, mismatchRefusal, setupPlace, stampCluster } from "./step.ts";

export interface NewClient {
  readonly name: string;
  /** Outdates the other copies of the setup, which lack the client, or would still take it for a new one. */
  beforeCreation(): Promise<void>;
  afterCreation(): void;
}

const asError = (refusal: Refusal): SherdError => new SherdError("SHERD_OPERATION_FAILED", refusal.message);

function rethrow(error: unknown): never {
  throw error instanceof Refusal ? asError(error) : error;
}

/** Returns the client in whose folder the file lies, if the cluster's setup has yet to create its user. */
export async function newClientOf(
  file: string,
  cluster: Cluster,
  address: RespAddress,
): Promise<NewClient | undefined> {
  const folder = dirname(resolve(userPath(file)));
  const [directory, name] = [dirname(folder), basename(folder)];
  if (!folders.isUncreated({ directory }, name)) return undefined;
  const [setup, client] = [folders.readRecord(directory), new AdminClient(cluster)];
  // With --port, the cluster's own status would come from the default HTTP port, which may be another node's.
  const status = await new Seed(address, "resp").status(false);
  const open = { ...setupPlace({ directory }), setup, client, status };
  const facts = await clusterFacts(open).catch(rethrow);
  const mismatch = folders.mismatchOf(setup, facts);
  if (mismatch?.kind === "other-cluster") return undefined;
  if (mismatch !== undefined) throw asError(mismatchRefusal(open, mismatch));
  return {
    name,
    beforeCreation: () => folders.writing(directory, () => stampCluster(open, facts.stamps)).catch(rethrow),
    afterCreation: () => folders.recordCreated(setup, name),
  };
}
