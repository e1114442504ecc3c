import { resolve } from "node:path";
import type { RespAddress } from "../../remote/address.ts";
import { follow, openArchivedCluster } from "../archive/index.ts";
import { isObjectUrl, openObjectStore } from "../objects/index.ts";

type ArchiverOptions = Omit<Parameters<typeof follow>[2], "signal">;

/** Connects to the destination and the cluster. The returned function archives until its signal is aborted. */
export async function openArchiver(
  address: RespAddress,
  location: string,
  options: ArchiverOptions,
): Promise<(signal: AbortSignal) => Promise<void>> {
  // The destination names the lease, so different spellings of it must give one name.
  const destination = isObjectUrl(location) ? location.replace(/\/$/, "") : resolve(location);
  const objects = await openObjectStore(destination);
  const cluster = await openArchivedCluster(address, { destination, users: options.users === true });
  return (signal) => follow(objects, cluster, { ...options, signal });
}
