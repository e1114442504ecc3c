import type { Command } from "commander";
import { SherdError } from "../../core/base/index.ts";
import { URL_VARIABLE } from "../../daemon/client-variables.ts";
import type { RespAddress } from "../../remote/address.ts";
import { parseClusterUrl } from "../../remote/url.ts";
import { EXIT } from "../../terminal/exit-codes.ts";
import { type Effect, namesCluster, resolveCluster, resolveSide, sideOptions } from "../admin/address.ts";
import { addCredentialOptions, type Side } from "../options/credentials.ts";
import { addTlsOptions } from "../options/tls-options.ts";
import { addressOfAll } from "./transfer.ts";

/** The TLS and credential options also exist once for each side, with names such as `fromUser`. */
export interface SideOptions {
  readonly from?: string;
  readonly to?: string;
  readonly url?: string;
}

export function addSideOptions(command: Command): Command {
  command
    .option(
      "--from <address>",
      "the source (sherd, Redis or Redis Cluster): host:port, redis[s]://user:password@host:port/database, or sherd[s]://db1,db2,db3",
    )
    .option("--to <address>", "the target, in the same forms")
    .option(
      "--url <url>",
      `the cluster that stands for --from or --to, if one of them is left out (default: ${URL_VARIABLE})`,
    );
  for (const side of ["from", "to"] as const) addTlsOptions(addCredentialOptions(command, side), side);
  return command;
}

/** Exits unless both sides are named. Unlike other commands, a copy never assumes the local node. */
export function mustNameSides(options: SideOptions & { readonly startOver?: boolean }, command: Command): void {
  const fail = (text: string): never => command.error(`error: ${text}`, { exitCode: EXIT.error });
  const missing = (["from", "to"] as const).filter((side) => options[side] === undefined);
  if (missing.length > (namesCluster(options) ? 1 : 0))
    fail(`required option '--${missing[0]} <address>' not specified`);
  if (options.startOver === true && (options.to ?? options.url) === undefined)
    fail(`--start-over deletes all keys of the target, so name it with --to or --url, not with ${URL_VARIABLE}`);
  if (missing.length === 0 && options.url !== undefined) fail("--url cannot be used with both --from and --to");
}

export async function addressOfSide(options: SideOptions, side: Side, effect: Effect): Promise<RespAddress> {
  const { url, from } = options;
  if (options[side] !== undefined) return resolveSide(options as Record<Side, string>, side).resp();
  const cluster = resolveCluster({ ...sideOptions(options, side), ...(url !== undefined && { url }) }, effect);
  const database = from === undefined ? 0 : (parseClusterUrl(from, "--from").database ?? 0);
  // In --to, /0 chooses the destination. Here it would be ignored, and the keys would overwrite another database.
  if (database !== 0 && (await cluster.resp()).database === 0)
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      `--from names database ${database}, but the target's URL names database 0.`,
      { advice: "Name the target and its database with --to." },
    );
  return addressOfAll(cluster);
}
