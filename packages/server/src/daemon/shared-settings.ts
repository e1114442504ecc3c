import { hasPasswords } from "../core/execution/acl/index.ts";
import { checkExposure } from "./exposure.ts";
import type { SettingValues } from "./settings/index.ts";
import { NodeTls, tlsSettings } from "./tls.ts";
import { usersOfSettings } from "./users.ts";

/**
 * Validates the settings that all nodes of a supervisor share, so that an error is reported once and before anything is
 * written. `newClusterHost` is the host of a new cluster. It is undefined for an existing cluster, whose exposure
 * cannot be checked here because only its nodes know its stored users.
 */
export async function checkSharedSettings(
  values: SettingValues,
  { newClusterHost, warn }: { readonly newClusterHost: string | undefined; warn(text: string): void },
): Promise<void> {
  const { aclFile, requirePass, insecure } = values;
  const users = usersOfSettings({ aclFile, requirePass }, warn);
  const tls = tlsSettings(values);
  // Only a node knows whether it has peers.
  const opened = await NodeTls.open(tls, () => undefined, { isAlone: true });
  opened.close();
  if (newClusterHost !== undefined) {
    await checkExposure({ listenHost: newClusterHost, tls, passwords: hasPasswords(users ?? []), insecure });
  }
}
