import { isIP } from "node:net";
import { checkServerIdentity } from "node:tls";
import type { Certificate } from "./certificate.ts";

/** Returns whether a client that connects to `host`, which is a name or an IP address, accepts the certificate's names. */
export function isValidForHost({ leaf }: Pick<Certificate, "leaf">, host: string): boolean {
  // A certificate has no zone in an IPv6 address, and `checkIP` throws on one.
  if (isIP(host) !== 0) return leaf.checkIP(host.replace(/%.*/, "")) !== undefined;
  return checkServerIdentity(host, leaf.toLegacyObject()) === undefined;
}
