import { resolve } from "node:path";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { follow, openArchivedCluster } from "../../transfer/archive/index.ts";
import { isObjectUrl, openObjectStore } from "../../transfer/objects/index.ts";
import { stoppable } from "../interrupt.ts";
import { type RespOptions, respAddress } from "../options/options.ts";

export interface FollowOptions extends RespOptions {
  readonly keepDays: number;
  readonly newBase?: true;
  readonly users?: true;
}

const DAY_MS = 86_400_000;

/** Archives until a signal arrives. */
export async function backUpContinuously(location: string, options: FollowOptions): Promise<ExitCode> {
  // The destination names the lease, so different spellings of it must give one name.
  const destination = isObjectUrl(location) ? location.replace(/\/$/, "") : resolve(location);
  const [users, newBase] = [options.users === true, options.newBase === true];
  const objects = await openObjectStore(destination);
  const cluster = await openArchivedCluster(respAddress(options), { destination, users });
  const stopper = new AbortController();
  const notify = (line: string): void => void process.stdout.write(`${new Date().toISOString()} ${line}\n`);
  await stoppable(
    () => stopper.abort(),
    () =>
      follow(objects, cluster, { keepMs: options.keepDays * DAY_MS, users, newBase, signal: stopper.signal, notify }),
  ).finally(() => {
    cluster.close();
    objects.close();
  });
  return EXIT.ok;
}
